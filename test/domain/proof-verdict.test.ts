import assert from 'node:assert/strict';
import { test } from 'node:test';
import { proofVerdict } from '../../domain/etcd/proof.ts';

for (const [when, outcomes, verdict] of [
  ['no check ran', {}, 'not proven'],
  ['the object is intact, but was not restored', { sha256: 'same' }, 'not proven'],
  ['every check matches', { sha256: 'same', revision: 'same' }, 'proven'],
  ['a check could not be compared', { nonce: 'same', hash: 'not compared' }, 'partly proven'],
  ['a check differs', { nonce: 'same', hash: 'not compared', keys: 'differs' }, 'not proven'],
] as const)
  test(`a backup is ${verdict} if ${when}`, () => {
    const checks = Object.entries(outcomes).map(([check, outcome]) => ({ check, outcome, text: '' }));
    assert.equal(proofVerdict(checks), verdict);
  });
