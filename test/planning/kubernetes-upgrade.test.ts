/** The plan that a user reads before a Kubernetes upgrade, and the requests that are refused before it. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import type { Client } from '@temporalio/client';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { renderedResourcesKey } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { RemovedApiUses } from '../../domain/objects/removed-apis.ts';
import { withKubernetesVersion } from '../../domain/zone/state/kubernetes-versions.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startRefusingResolver, startResettingServer } from './refusing-servers.ts';

const bucket = 'upgrade-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-upgrade-'));
const [dns, address] = await Promise.all([startRefusingResolver(), startResettingServer()]);
const spec = withKubernetesVersion(zoneSpec({ image: { recipe: '.' } }), '1.33.4');
const POLICY = { apiVersion: 'admissionregistration.k8s.io/v1beta1', kind: 'ValidatingAdmissionPolicy' };

let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const put = (Key: string, Body: string) =>
    cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body }));
  const { manifest = assert.fail() } = activeZone(spec);
  const resources = [{ name: 'policies', digest: 'ab'.repeat(32), kinds: {} }];
  const stored = JSON.stringify({ ...manifest, facts: { ...manifest.facts, resources } });
  await put(manifestKey('zone03'), stored.replaceAll(manifest.imageId, cloud.front.sourceImageId));
  const objects = [
    { ...POLICY, metadata: { name: 'outdated' } },
    { ...POLICY, apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name: 'current' } },
  ];
  await put(renderedResourcesKey('ab'.repeat(32)), JSON.stringify({ objects }));
});
after(async () => {
  rmSync(folder, { recursive: true });
  await cloud.stop();
});

interface Situation {
  readonly [option: string]: unknown;
  /** What the zone reports (default: Temporal is unreachable). */
  readonly uses?: RemovedApiUses;
  /** What the recipe's boot test expects of the kubelet. */
  readonly expect?: string;
  readonly changes?: object;
}

function planUpdateTo(
  version: string,
  { uses, expect = 'v${KUBERNETES_VERSION}', changes, ...options }: Situation = {},
) {
  const commands = [{ run: 'kubelet --version', expect }];
  const source = { image: cloud.front.sourceImageId };
  const recipe = { name: 'tiny', instanceType: 't3.small', source, test: { commands } };
  writeFileSync(join(folder, 'recipe.yaml'), JSON.stringify(recipe));
  writeFileSync(
    join(folder, 'zone.yaml'),
    JSON.stringify({ ...withKubernetesVersion(spec, version), ...changes }),
  );
  const context = {
    name: 'cloud',
    temporal: { address, namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    dns,
  };
  const client = {
    options: {},
    withAbortSignal: (_: AbortSignal, call: () => unknown) => call(),
    workflow: { start: async () => ({ result: async () => uses }) },
    workflowService: { deleteWorkflowExecution: async () => undefined },
  } as unknown as Client;
  const temporal = () => (uses ? Promise.resolve(client) : Promise.reject(new Error('connection refused')));
  const sources = { context, temporal, tool: {}, progress: () => {} } as unknown as RequestDependencies;
  return planOperation(sources, 'UpdateZone', { file: join(folder, 'zone.yaml'), ...options });
}

test('a new version bakes the recipe, and the plan names every use of a removed API and the way back', async () => {
  const uses = { requested: ['a/v1beta1 bs'], objects: { count: 3, first: ['B one'] }, unchecked: [] };
  const { plan, needs } = await planUpdateTo('1.34.3', { uses });
  assert.equal(needs?.bake.input.content.recipe.kubernetesPatch, '1.34.3');
  const expected = [
    'warning: APIs that Kubernetes 1.34 removes are in use:',
    '  clients have requested a/v1beta1 bs',
    '  B one',
    '  and 2 more objects',
    `  ValidatingAdmissionPolicy outdated, which "policies" of "resources" has as ${POLICY.apiVersion}`,
    'Until the first director changes, an abort undoes everything.',
  ];
  assert.ok(plan.includes(expected.join('\n')), plan);
});

test('a zone that cannot be asked is not reported as free of removed APIs', async () => {
  const { plan } = await planUpdateTo('1.34.3');
  assert.match(
    plan,
    /^warning: cannot check for APIs .*: requests and objects in zone03: connection refused$/m,
  );
});

test('a patch downgrade is planned like an upgrade, without a search for removed APIs', async () => {
  const { plan } = await planUpdateTo('1.33.1');
  assert.match(
    plan,
    /^Kubernetes 1\.33\.4 → 1\.33\.1.*\n.*To go back to 1\.33\.4, run "zonewright zone update"/m,
  );
});

test('a skipped version is refused before the recipe is read, and a recipe of another patch before the bake', async () => {
  await assert.rejects(
    planUpdateTo('1.35.0', { expect: 'v1.20' }),
    /zone\.yaml.*kubernetes\.version.*cannot skip/s,
  );
  await assert.rejects(planUpdateTo('1.34.3', { expect: 'v1.34.1' }), /this image has 1\.34\.1/);
});

test('security updates bake the recipe again, and need one', async () => {
  const { needs } = await planUpdateTo('1.33.4', { securityUpdates: true });
  assert.equal(needs?.bake.input.content.securityUpdates, 1);
  const changes = { image: { id: cloud.front.sourceImageId } };
  await assert.rejects(planUpdateTo('1.33.4', { securityUpdates: true, changes }), /expected a "recipe"/);
});
