/** Only a committed version is the wanted one: see docs/develop/invariants.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withCommittedVersion } from '../../domain/store/migrations/services.ts';
import { committedVersionOf, hasUnfinishedRoll } from '../../domain/services/state/committed.ts';
import { restoredServiceRecord, splitForCommittedVersion } from '../../domain/services/state/restored.ts';

const [V1, V2, V3] = ['v1', 'v2', 'v3'].map((version) => ({ version, spec: { image: version } }));
/** The record after a roll to V3 has begun. */
const running = (...versions) => ({
  ...V3,
  generations: versions.map(({ version }) => ({ version, count: 1 })),
});

test('an attempted version does not count until it is committed, unless it is the first', () => {
  assert.deepEqual(committedVersionOf({ ...running(V3), committed: V1 }), V1);
  assert.deepEqual(committedVersionOf({ ...running(V3), committed: null }), V3);
  assert.deepEqual(committedVersionOf(running(V3)), V3);
});

test('a roll is unfinished until it is committed and no other version runs', () => {
  for (const record of [{ ...running(V3), committed: V1 }, running(V3, V1), running(V1)])
    assert.ok(hasUnfinishedRoll(record));
  for (const record of [running(V3), { ...V3, generations: [{ version: 'v1', count: 0 }] }])
    assert.ok(!hasUnfinishedRoll(record));
});

test('in a record of 0.4.0, the committed version is the last revision that still runs', () => {
  const committed = (record, ...revisions) => withCommittedVersion(record, revisions).committed;
  assert.deepEqual(committed(running(V3, V1), V1, V2), V1);
  assert.deepEqual(committed(running(V1), V1), V1);
  assert.deepEqual(committed({ ...running(V1), committed: V2 }, V1), V2);
  assert.equal(committed(running(V1, V3), V1, V3), undefined);
  assert.equal(committed(running(V3), { ...V3, spec: { image: 'v3', num_instances: 2 } }), undefined);
});

test('a restore keeps a record that matches the cluster, and does not commit a first deployment', () => {
  for (const recorded of [running(V3), { ...running(V3), committed: null }])
    assert.deepEqual(
      restoredServiceRecord(
        {},
        { service: 'web', generations: recorded.generations, recorded, revisions: [] },
      ),
      recorded,
    );
});

test('after a restore, traffic is split only if another version runs beside the committed version', () => {
  const split = (...generations) =>
    splitForCommittedVersion({
      ...V1,
      generations: generations.map((one, at) => ({ first: at + 1, count: 1, ...one })),
    });
  assert.deepEqual(split(V1, V2), { first: 2, percent: 0 });
  for (const generations of [[V1], [V2], [V1, V1], [V1, { ...V2, count: 0 }]])
    assert.equal(split(...generations), undefined);
});

test('a restore takes the nodes that are gone out of a placement', () => {
  const recorded = { ...running(V3), placement: { nodes: { 'worker-1': 'i-1' } } };
  const { placement } = restoredServiceRecord(
    { workers: [] },
    { service: 'web', generations: [], recorded, revisions: [] },
  );
  assert.deepEqual(placement.nodes, {});
});
