import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listenInNamespace } from '../../sandbox/machines/metadata/listen-inside.ts';
import { AS_ROOT } from '../as-root.ts';

test('the socket arrives although this process is too busy to read it at once', AS_ROOT, async () => {
  const namespace = `/proc/${process.pid}/ns/net`;
  const listening = Array.from({ length: 4 }, () => listenInNamespace(namespace, '127.0.0.1', 0));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000);
  for (const server of await Promise.all(listening)) {
    assert.equal(server.address().address, '127.0.0.1');
    server.close();
  }
});
