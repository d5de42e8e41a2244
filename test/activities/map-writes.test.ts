import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { mapWrites } from '../../activities/runtime/map-writes.ts';

test('a failed write is reported once the writes beside it have ended, and no other write begins', async () => {
  const written = [];
  const write = async (name) => {
    if (name === 'refused') throw new Error(name);
    await sleep(20);
    written.push(name);
  };
  await assert.rejects(mapWrites(['slow', 'refused', 'later'], write, { concurrency: 2 }), /refused/);
  assert.deepEqual(written, ['slow']);
  await sleep(40);
  assert.deepEqual(written, ['slow']);
});
