import assert from 'node:assert/strict';
import { test } from 'node:test';
import { linesAddedSince, parseJoinLog, redactBootLog } from '../../domain/logs/boot-logs.ts';

for (const [what, before, now, added] of [
  ['is read for the first time', '', 'a b', 'a b'],
  ['is unchanged', 'a b', 'a b', ''],
  ['grows', 'a b', 'a b c', 'c'],
  ['repeats a line', 'a a', 'a a a', 'a'],
  ['drops its oldest lines', 'a b c', 'c d e', 'd e'],
  ['is cut inside a line', 'first second third', 'cond third fourth', 'fourth'],
  ['starts again after a reboot', 'boot up down', 'boot up', 'boot up'],
  ['has moved on by more than its size', 'one two', 'o four', 'o four'],
] as const)
  test(`each line is shown once if a log ${what}`, () => {
    const lines = (text: string) => text.split(' ').filter(Boolean);
    assert.deepEqual(linesAddedSince(lines(before), lines(now)), lines(added));
  });

test('private keys, bearer tokens and passwords in URLs are masked', () => {
  const key = '-----BEGIN RSA PRIVATE KEY-----\nMIIsecret\n-----END RSA PRIVATE KEY-----';
  assert.equal(
    redactBootLog(`a ${key} b Bearer 0123456789abcdef0 http://me:secret@proxy:3128\n${key.slice(0, 41)}`),
    'a *** private key *** b Bearer *** http://***@proxy:3128\n*** private key ***',
  );
});

test('a line of the join log without a time has that of the line before', () => {
  const at = '2026-01-02T03:04:05.678Z';
  assert.deepEqual(parseJoinLog([`${at}   failed: one`, 'two']), [
    { from: 'join', at, text: '  failed: one' },
    { from: 'join', at, text: 'two' },
  ]);
});
