import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  trustedCertificates,
  withNextKey,
  withNextKeyActive,
  withoutPreviousKey,
} from '../../domain/pki/keyset.ts';

const key = (name: string) => ({ certificate: name, key: `key of ${name}` });
const trusting = withNextKey(key('old'), key('new'));
const using = withNextKeyActive(trusting);

test('both keys are trusted during a rotation, the signing one first', () => {
  assert.deepEqual([trusting, using].map(trustedCertificates), [
    ['old', 'new'],
    ['new', 'old'],
  ]);
  assert.deepEqual(withNextKeyActive(using), using);
});

test('a dropped CA is deleted', () => {
  assert.deepEqual(withoutPreviousKey(using, false), key('new'));
});

test('a dropped encryption key is not trusted, but is kept for older backups through later rotations', () => {
  const first = withoutPreviousKey(using, true);
  const second = withoutPreviousKey(withNextKeyActive(withNextKey(first, key('newest'))), true);
  assert.deepEqual(trustedCertificates(second), ['newest']);
  assert.deepEqual(second.others, [
    { ...key('new'), state: 'retired' },
    { ...key('old'), state: 'retired' },
  ]);
});
