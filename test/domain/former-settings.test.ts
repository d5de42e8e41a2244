/** Which machines a change of settings concerns, also after an interrupted or reverted update. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withSettings } from '../../domain/zone/layout/former-settings.ts';
import { machineMatchesSpec } from '../../domain/zone/layout/pools.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { machineNames, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from './zone-fixtures.ts';

type Settings = Partial<ZoneSpecInput>;

const workers = [{ instanceType: 't3.medium', count: 1 }];
const https = { contact: 'ops@example.com' };
const signIn = { issuer: 'https://id.example.com', clientId: 'zone03', emailDomains: ['*'] };
const alerts = [{ webhook: 'https://pager.example.com/hook' }];
const ALL = ['border-0', 'director-0', 'worker-0'];

const zoneWith = (settings: Settings): ZoneManifest =>
  activeZone({ workers, ...settings }).manifest ?? assert.fail();
const changed = (manifest: ZoneManifest, settings: Settings): ZoneManifest =>
  withSettings(manifest, { spec: zoneSpec({ workers, ...settings }) });
const outdated = (manifest: ZoneManifest): string[] =>
  machineNames(manifest).filter((machine) => !machineMatchesSpec(manifest, machine));

/** Gives a machine a new instance, as its replacement does. */
const replaced = (manifest: ZoneManifest, machine: string): ZoneManifest => ({
  ...manifest,
  made: manifest.made.map((entry) =>
    entry.step === `machines/${machine}/instance` ? { ...entry, ref: { id: 'i-new' } } : entry,
  ),
});

const CASES: readonly (readonly [string, Settings, Settings, readonly string[]])[] = [
  ['monitoring on', {}, { monitoring: true }, ALL],
  ['monitoring off', { monitoring: true }, { monitoring: false }, ALL],
  ['monitoring spelt out', {}, { monitoring: false }, []],
  ['alerts', { monitoring: true }, { monitoring: true, alerts }, ['border-0']],
  ['https on', {}, { https }, ['border-0']],
  ['https changed', { https }, { https: { ...https, hstsSeconds: 0 } }, ['border-0']],
  [
    'https on, with node routers',
    { router: 'every-node' },
    { router: 'every-node', https },
    ['border-0', 'worker-0'],
  ],
  ['https off, with node routers', { router: 'every-node', https }, { router: 'every-node' }, ['border-0']],
  ['ingress on', {}, { ingress: {} }, ['border-0', 'director-0']],
  ['ingress classes', { ingress: {} }, { ingress: { classes: ['nginx'] } }, ['border-0']],
  ['signIn off', { https, signIn }, { https }, ['border-0']],
  ['resources', {}, { resources: [{ name: 'web', path: 'web.yaml' }] }, []],
];
for (const [name, before, after, machines] of CASES)
  test(`${name} concerns ${machines.join(', ') || 'no machine'}`, () => {
    assert.deepEqual(outdated(changed(zoneWith(before), after)), machines);
  });

test('another zone proxy concerns the borders', () => {
  const manifest = zoneWith({});
  const temporal = manifest.facts?.temporal ?? assert.fail();
  for (const change of [{ address: 'other.example.com:7243' }, { authority: 'PEM' }])
    assert.deepEqual(outdated(withSettings(manifest, { temporal: { ...temporal, ...change } })), [
      'border-0',
    ]);
});

test('after an interruption, a rerun concerns the remaining machines, and a revert the replaced ones', () => {
  const half = replaced(changed(zoneWith({}), { monitoring: true }), 'director-0');
  assert.deepEqual(outdated(changed(half, { monitoring: true })), ['border-0', 'worker-0']);
  assert.deepEqual(outdated(changed(half, {})), ['director-0']);
});

test('earlier settings are forgotten once no machine runs with them', () => {
  const started = changed(zoneWith({}), { https });
  assert.equal(started.formerSettings?.length, 1);
  assert.equal(changed(replaced(started, 'border-0'), { https }).formerSettings, undefined);
});
