import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import type { Backup } from '../../domain/etcd/catalogue.ts';
import { machineConfigSchema } from '../../domain/machine-config.ts';
import { dependenciesOf, dependencyLayers } from '../../domain/plan.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { planRestore, etcdRevisionBumpForRestore } from '../../domain/plans/etcd/restore.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { backup, CREATED, SHA256 } from './backup-fixture.ts';
import { activeZone } from './zone-fixtures.ts';
import * as fc from 'fast-check';
import { seed } from '../sampling.ts';

const zone = activeZone({}, CREATED);
/** The `machine.json` that the user data writes. */
const configIn = (userData: string) =>
  machineConfigSchema.parse(JSON.parse(userData.slice(userData.indexOf('{'), userData.lastIndexOf('}') + 1)));

suite('restore plan', () => {
  const plan = planRestore(zone, backup(), nodeUserData);

  test('launches a new director in a free slot, as a single etcd member that expects this snapshot', () => {
    assert.equal(plan.machine.name, 'director-1');
    assert.deepEqual(plan.old, { machine: 'director-0', instanceId: 'id-of-machines/director-0/instance' });
    const instance = plan.steps.find(({ kind }) => kind === 'instance');
    assert.ok(instance);
    const config = configIn((instance.plan as { userData: string }).userData);
    assert.deepEqual(config.cluster.etcd.restore, { sha256: SHA256 });
    assert.equal(config.cluster.etcd.initialState, 'new');
    assert.match(config.cluster.etcd.initialCluster, /^director-1=https:\/\/[\d.]+:2380$/);
  });

  test('starts the discovery etcd as a new cluster with only the new director', () => {
    const instance = plan.steps.find(({ kind }) => kind === 'instance');
    assert.ok(instance);
    const { discovery } = configIn((instance.plan as { userData: string }).userData).cluster;
    assert.equal(discovery.initialState, 'new');
    assert.match(discovery.initialCluster, /^director-1=https:\/\/[\d.]+:2390$/);
  });

  test('stops the old director only when the new one is ready for its snapshot, and restarts it last on undo', () => {
    const layers = dependencyLayers(plan.steps, new Set(Object.keys(plan.uses))).map((layer) =>
      layer.map(({ kind }) => kind),
    );
    assert.deepEqual(layers, [['instance'], ['machine-certificates'], ['instance-halt'], ['snapshot-copy']]);
    assert.deepEqual(
      plan.steps.filter(({ undoneLast }) => undoneLast).map(({ kind }) => kind),
      ['instance-halt'],
    );
    const made = new Set(plan.steps.map(({ step }) => step));
    for (const step of plan.steps)
      for (const needed of dependenciesOf(step)) assert.ok(made.has(needed) || needed in plan.uses, needed);
  });

  test('has the same hash for the same arguments, and a different hash for another backup', () => {
    assert.equal(planRestore(zone, backup(), nodeUserData).hash, plan.hash);
    const other = backup({ snapshot: { ...backup().snapshot!, versionId: 'v2' } });
    assert.notEqual(planRestore(zone, other, nodeUserData).hash, plan.hash);
  });

  test('never reuses etcd revisions, even after repeated restores from older backups', () => {
    const after = (lastRevision: string, ...seen: string[]) =>
      Number(lastRevision) + etcdRevisionBumpForRestore({ lastRevision }, seen);
    const first = after('2250', '3000');
    assert.ok(first > 3000 + 999_000_000);
    // A second restore from the same or an older backup starts above the revisions of the first.
    assert.ok(after('2250', String(first + 500_000_000)) > first + 500_000_000);
    const second = after(String(first), String(first + 10));
    assert.ok(after('7', String(second)) > second);
  });

  test('does not reuse revisions if a restored etcd was lost before it was backed up', () => {
    const [first = 0, second = 0] = [0, 60_000].map(
      (later) =>
        2250 + etcdRevisionBumpForRestore({ lastRevision: '2250' }, [], Date.parse('2026-01-01') + later),
    );
    assert.ok(second > first + 10_000_000);
    assert.ok(Number.isSafeInteger(second + 1_000_000_000));
  });

  test('does not reuse revisions in any series of restores, whichever of them were backed up', async () => {
    const restore = fc.record({
      afterSeconds: fc.integer({ min: 10, max: 2_000 }),
      isBackedUp: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(restore), (restores) => {
        let now = Date.parse('2026-01-01');
        let revision = 2_250;
        let lastRevision = '2250';
        for (const { afterSeconds, isBackedUp } of restores) {
          if (isBackedUp) lastRevision = String(revision);
          now += afterSeconds * 1_000;
          const reached = revision + afterSeconds * 10_000;
          revision = Number(lastRevision) + etcdRevisionBumpForRestore({ lastRevision }, [], now);
          assert.ok(revision > reached);
        }
      }),
      { seed: Number(seed) },
    );
  });

  const REFUSED: readonly (readonly [string, Partial<ZoneManifest>, Backup, RegExp])[] = [
    ['an unproven backup', {}, backup({ state: 'unproven' }), /it is unproven, expected a proven one/],
    ['a damaged backup', {}, backup({ state: 'damaged' }), /it is damaged, expected a proven one/],
    [
      'a backup from another zone',
      {},
      backup({}, { zone: 'zone04', domain: 'zone04.prod.example.com' }),
      /it belongs to zone "zone04/,
    ],
    [
      'a backup from another environment',
      {},
      backup({}, { domain: 'zone03.test.example.com' }),
      /it belongs to zone "zone03.test/,
    ],
    [
      'a backup from an earlier zone of the same name',
      {},
      backup({}, { zoneCreatedAt: '2025-01-01T00:00:00.000Z' }),
      /belongs to a zone of the same name that was created at 2025-01-01/,
    ],
    ['a zone that is being destroyed', { state: 'destroying' }, backup(), /it is destroying/],
  ];
  for (const [what, change, given, message] of REFUSED) {
    test(`refuses ${what}`, () => {
      assert.throws(() => planRestore({ ...zone, ...change }, given, nodeUserData), { message });
    });
  }
  test('refuses a backup whose claim is missing', () => {
    const { claim: _, ...without } = backup();
    assert.throws(() => planRestore(zone, without, nodeUserData), /it belongs to an unknown zone/);
  });
});
