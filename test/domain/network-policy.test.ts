/** Which machines `kubernetes.networkPolicy` concerns, and what an update does with it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { imageEnforcesPolicies } from '../../domain/image/network-policy-support.ts';
import { AGENTS_TAG } from '../../domain/image/tags.ts';
import { networkPolicySchema, policyPodSchema } from '../../domain/network-policy/objects.ts';
import { renderPolicyRuleset } from '../../domain/network-policy/ruleset.ts';
import { withSettings } from '../../domain/zone/layout/former-settings.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { planUpdate } from '../../domain/plans/zone/update.ts';
import { withKubernetesSettings } from '../../domain/zone/spec/new-zone-defaults.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneFacts, zoneSpec } from './zone-fixtures.ts';

const specWith = (networkPolicy?: boolean) => withKubernetesSettings(zoneSpec(), { networkPolicy });
const zoneWith = (networkPolicy?: boolean) => activeZone(specWith(networkPolicy)).manifest ?? assert.fail();

test('only worker nodes are told to enforce policies, and get a certificate for it', () => {
  const told = (networkPolicy?: boolean): string[] =>
    planZone(specWith(networkPolicy), zoneFacts(), nodeUserData)
      .steps.filter(({ plan }) => JSON.stringify(plan).includes('networkPolicy'))
      .map(({ step }) => step.replace(/-\d+/, ''));
  assert.deepEqual(
    new Set(told(true)),
    new Set(['machines/worker/instance', 'machines/worker/certificates']),
  );
  assert.deepEqual([told(false), told(undefined)], [[], []]);
});

test('changing the setting replaces the worker nodes, and a file without it changes nothing', () => {
  const replaced = (stored?: boolean, wanted?: boolean): string => {
    const manifest = zoneWith(stored);
    const { moves } = planUpdate(
      manifest,
      { spec: specWith(wanted), imageId: manifest.imageId },
      nodeUserData,
    );
    return [...new Set(moves.map(({ remove }) => remove?.role))].join();
  };
  assert.deepEqual([replaced(undefined, true), replaced(true, false)], ['worker', 'worker']);
  assert.deepEqual([replaced(), replaced(true), replaced(undefined, false)], ['', '', '']);
  assert.equal(withSettings(zoneWith(true), { spec: specWith() }).spec.kubernetes.networkPolicy, true);
});

test('only an image whose tags list the agent is known to enforce policies', () => {
  const images = [{ [AGENTS_TAG]: 'join network-policy' }, { [AGENTS_TAG]: 'join' }, {}];
  assert.deepEqual(images.map(imageEnforcesPolicies), [true, false, false]);
});

test('an ipBlock with host bits or leading zeros means what it means to Kubernetes', () => {
  const ipBlock = { cidr: '010.001.0.9/16', except: ['10.1.2.3/24'] };
  const spec = { podSelector: {}, policyTypes: ['Ingress'], ingress: [{ from: [{ ipBlock }] }] };
  const metadata = { namespace: 'one', name: 'a' };
  const ruleset = renderPolicyRuleset(
    { podCidr: '10.64.3.0/24', machineCidrs: ['172.16.0.0/23'] },
    {
      policies: [networkPolicySchema.parse({ metadata, spec })],
      pods: [policyPodSchema.parse({ metadata, spec: {}, status: { podIP: '10.64.3.2' } })],
      namespaces: [],
    },
  );
  assert.match(ruleset, / ip saddr 10\.1\.0\.0\/16 ip saddr != 10\.1\.2\.0\/24 counter accept/);
});
