/** The last check of a whole cluster's restore waits for the cluster's DNS. */
import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { waitsUntil } from '../../workers/cluster-restore/api.ts';
import { waitForClusterDns } from '../../workers/cluster-restore/check.ts';

test('DNS that answers late is waited for, DNS that does not is a warning, and a cluster may have none', async (t) => {
  const port = await findFreeLocalPort();
  const service = { spec: { clusterIP: '127.0.0.1', ports: [{ name: 'dns-tcp', port }] } };
  const check = (readNamespacedService, limitMs) =>
    waitForClusterDns(
      { core: { readNamespacedService } },
      waitsUntil(Date.now() + limitMs, t.signal, () => undefined),
    );
  assert.match((await check(async () => service, -1)).join(), /kube-dns does not answer at 127\.0\.0\.1/);
  assert.deepEqual(
    await check(() => Promise.reject(Object.assign(new Error('not found'), { code: 404 })), -1),
    [],
  );

  const dns = createServer((socket) => socket.destroy());
  t.after(() => dns.close());
  let reads = 0;
  const startsLate = async () => {
    if (++reads === 2) dns.listen(port, '127.0.0.1');
    return service;
  };
  assert.deepEqual(await check(startsLate, 60_000), []);
  assert.ok(reads > 1);
});
