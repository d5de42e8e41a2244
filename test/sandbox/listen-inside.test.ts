import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listenInNamespace } from '../../sandbox/machines/metadata/listen-inside.ts';
import { AS_ROOT } from '../as-root.ts';

const block = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

test(
  'the socket arrives although this process is busy with the exit of another helper',
  AS_ROOT,
  async () => {
    async function listenRepeatedly() {
      for (let count = 0; count < 8; count++) {
        const listening = listenInNamespace(`/proc/${process.pid}/ns/net`, '127.0.0.1', 0);
        if (count % 2) block(200);
        const server = await listening;
        assert.equal(server.address().address, '127.0.0.1');
        server.close();
      }
    }
    await Promise.all(Array.from({ length: 4 }, listenRepeatedly));
  },
);
