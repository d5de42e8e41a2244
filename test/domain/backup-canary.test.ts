import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkRestoredSnapshot, type RestoredCanary } from '../../domain/etcd/proof.ts';
import { backup } from './backup-fixture.ts';

const record = { ...(backup().snapshot ?? assert.fail()), canary: { revision: '10', sha256: 'written' } };
const checkOf = (canary: RestoredCanary) =>
  checkRestoredSnapshot(record, { object: record, canary }).find(({ check }) => check === 'Secret');

test('the canary must be the one that the backup wrote, or a later one from a concurrent backup', () => {
  const cases = [
    ['10', 'written', 'same'],
    ['10', 'other', 'differs'],
    ['9', 'other', 'differs'],
    ['9', 'written', 'differs'],
    ['11', 'other', 'same'],
  ] as const;
  for (const [revision, sha256, outcome] of cases)
    assert.equal(
      checkOf({ revision, sha256, isEncrypted: true })?.outcome,
      outcome,
      `${sha256} at ${revision}`,
    );
});

test('the proof says if the zone stores its Secrets unencrypted', () => {
  assert.deepEqual(checkOf({ ...record.canary, isEncrypted: false }), {
    check: 'Secret',
    outcome: 'same',
    text: 'revision 10, stored unencrypted',
  });
});
