/** What is pruned from the zone store, according to docs/reference/zone-store.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY } from '../../domain/durations.ts';
import {
  documentsNamingManifests,
  expiredRecords,
  supersededVersions,
  unneededManifests,
} from '../../domain/store/pruning.ts';

const NOW = Date.parse('2026-06-01');
const DIGEST = 'a'.repeat(64);
/** The id of each version is its age in days. */
const versions = (key, ...ages) =>
  ages.map((days) => ({ key, versionId: days, modifiedAt: new Date(NOW - days * DAY) }));
const agesOf = (some) => some.map(({ versionId }) => versionId);

test('an old version of a zone document expires from the time when it was replaced', () => {
  const pruned = (name) => agesOf(supersededVersions(versions(`zones/zone01/${name}`, 7, 8, 9), 7, NOW));
  for (const name of ['manifest.json', 'services.json', 'revisions/web.json', 'backups/retention.json'])
    assert.deepEqual(pruned(name), [9], name);
  assert.deepEqual(pruned('backups/nightly/snapshot.db'), []);
});

test('an ended operation expires as a whole, its record last, but user data stays', () => {
  const expired = (recordAge) => {
    const all = [
      versions('operations/join/1.json', recordAge),
      versions('operations/join/plan.json', 100),
      versions(`operations/join/${DIGEST}.txt`, 101),
    ];
    return agesOf(expiredRecords(all.flat(), 90, NOW));
  };
  assert.deepEqual([expired(91), expired(90)], [[100, 91], []]);
});

test('old access records expire, but neither a running operation nor any other document', () => {
  const all = [
    versions('zones/zone01/access/a.json', 90, 91),
    versions('operations/running/plan.json', 200),
    versions('zones/zone01/revisions/1.json', 300),
  ];
  assert.deepEqual(agesOf(expiredRecords(all.flat(), 90, NOW)), [91]);
});

test('current records and every version of a recovery set keep Kubernetes manifests', () => {
  const all = [
    versions('zones/zone01/services.json', 1, 2),
    versions('zones/zone01/revisions/web.json', 3, 4),
    versions('zones/zone01/backups/a/recovery.json', 5, 6),
    versions('zones/zone01/manifest.json', 7),
  ];
  assert.deepEqual(agesOf(documentsNamingManifests(all.flat())), [1, 3, 5, 6]);
});

test('Kubernetes manifests are deleted once they are unused and a week old', () => {
  const pruned = (ending, age, ...named) =>
    agesOf(unneededManifests(versions(`${DIGEST}.${ending}`, age, 30), new Set(named), NOW));
  for (const ending of ['sealed', 'receipt']) {
    assert.deepEqual(pruned(ending, 8), [8, 30]);
    assert.deepEqual(pruned(ending, 7), [30]);
    assert.deepEqual(pruned(ending, 8, DIGEST), [30]);
  }
  assert.deepEqual(pruned('json', 8), []);
});
