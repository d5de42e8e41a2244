/** The dates by which retention orders backups, when the clocks of Temporal, the border and S3 disagree. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { backupStartTime, latestProofFirst } from '../../domain/etcd/backup-times.ts';

const at = (seconds) => new Date(seconds * 1_000).toISOString();
const dated = ({ temporal, border, s3, revision = '2', zoneCreatedAt = 'a' }) => ({
  claim: temporal && { startedAt: at(temporal), zoneCreatedAt },
  snapshot: { startedAt: at(border), revision },
  storedAt: s3 * 1_000,
});
const startOf = (...all) => Date.parse(backupStartTime(dated(all[0]), all.map(dated))) / 1_000;

test("Temporal's date stands, unless S3 and the border agree on one that is five seconds or more away", () => {
  assert.equal(startOf({ temporal: 96, border: 100, s3: 100 }), 96);
  assert.equal(startOf({ temporal: 95, border: 100, s3: 100 }), 100);
  assert.equal(startOf({ temporal: 50, border: 95, s3: 100 }), 50);
  assert.equal(startOf({ border: 50, s3: 100 }), 100);
});

test("two slow clocks are overruled only by the same cluster's confirmed backup of an earlier revision", () => {
  const beside = (other) =>
    startOf(
      { temporal: 10, border: 10, s3: 100 },
      { temporal: 50, border: 50, s3: 50, revision: '1', ...other },
    );
  const allAt = (time) => ({ temporal: time, border: time, s3: time });
  for (const other of [{}, { temporal: 5 }, allAt(100)]) assert.equal(beside(other), 100);
  for (const other of [{ zoneCreatedAt: 'b' }, { revision: '2' }, allAt(101), allAt(10), { s3: 55 }])
    assert.equal(beside(other), 10, JSON.stringify(other));
});

test('in a copied bucket, and within one second, proofs are ordered by their own dates', () => {
  const latest = (backupStored, firstStored, secondStored) => {
    const proofs = [firstStored, secondStored].map((stored, index) => ({
      proof: { index, endedAt: at(1 + index) },
      storedAt: stored * 1_000,
    }));
    return latestProofFirst(proofs, { storedAt: backupStored * 1_000 }, at(0))[0].index;
  };
  assert.deepEqual([latest(4, 9, 8), latest(5, 9, 8), latest(0, 8, 8)], [0, 1, 1]);
});
