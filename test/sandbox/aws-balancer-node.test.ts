/** The process that acts as the sandbox's network load balancer, on the loopback interface. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { BalancerListener } from '../../sandbox/balancer/model.ts';
import { until } from '../waiting.ts';

const HOST = '127.0.0.1';

test('accepts no connection while all targets are down, and again when one is back', async (t) => {
  const target = createServer((socket) => socket.on('error', () => undefined).end('hello'));
  const targetPort = await findFreeLocalPort();
  await once(target.listen(targetPort, HOST), 'listening');
  const port = await findFreeLocalPort();
  const balancer = fork(join(import.meta.dirname, '../../sandbox/balancer/node.ts'));
  t.after(() => {
    balancer.kill();
    target.close();
  });
  const listener: BalancerListener = {
    port,
    targetPort,
    targets: [HOST],
    intervalSeconds: 0.1,
    threshold: 2,
  };
  balancer.send([listener]);
  const ask = () => text(connect(port, HOST)).catch((error: NodeJS.ErrnoException) => error.code);
  const answers = (expected: string) =>
    until(`the load balancer to answer ${expected}`, 20, async () => (await ask()) === expected, 50);

  await answers('hello');
  target.close();
  await answers('ECONNREFUSED');
  target.listen(targetPort, HOST);
  await answers('hello');
});
