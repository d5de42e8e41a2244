/** Runs hollow nodes in a border's network namespace, with their addresses routed locally, and answers its probes. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:tls';
import pLimit from 'p-limit';
import { runHostCommand } from '../../../sandbox/network/commands.ts';
import { HollowKubelet, type HollowNode } from './kubelet.ts';

export type Order = { readonly start: HollowNode } | { readonly stop: string };

const running = new Map<string, AbortController>();

process.on('disconnect', () => process.exit());
process.on('message', (order: Order) => {
  if ('stop' in order) return running.get(order.stop)?.abort();
  const controller = new AbortController();
  running.set(order.start.instanceId, controller);
  void runNode(order.start, controller.signal);
});

/** In order, because a node can start with the addresses of a node that has just stopped. */
const inOrder = pLimit(1);
const changeRoutes = (verb: 'replace' | 'del', { privateIp, podIp }: HollowNode): Promise<void> =>
  inOrder(async () => {
    for (const address of [privateIp, podIp])
      await runHostCommand('ip', ['route', verb, 'local', address, 'dev', 'lo']);
  });

async function runNode(node: HollowNode, signal: AbortSignal): Promise<void> {
  const { privateIp, podIp, tls } = node;
  // A machine that boots may get these addresses next.
  signal.addEventListener('abort', () => void changeRoutes('del', node));
  await changeRoutes('replace', node);
  if (signal.aborted) return;
  const kubelet = new HollowKubelet(node);
  const serve = (host: string, port: number) =>
    createServer(({ url }, answer) =>
      answer.end(url?.includes('resolve') ? `Name: any\nAddress: ${podIp}` : kubelet.nonce),
    ).listen({ host, port, signal });
  const servers = [serve(privateIp, 10_256), serve(podIp, 8080), serve(podIp, 8081)];
  createTlsServer(tls, (socket) =>
    socket
      .on('error', () => undefined)
      .end()
      .resume(),
  ).listen({ host: privateIp, port: 10_250, signal });
  const names = createSocket({ type: 'udp4', signal }, (query, { port, address }) =>
    names.send(answerTo(query), port, address),
  );
  names.bind(1053, podIp);
  void kubelet.run(signal);
  await once(signal, 'abort');
  for (const server of servers) server.closeAllConnections();
}

/** Answers every DNS query with 192.0.2.1 (RFC 1035, section 4.1). */
function answerTo(query: Buffer): Buffer {
  const question = query.subarray(12, query.indexOf(0, 12) + 5);
  const header = Buffer.from('81800001000100000000', 'hex');
  const record = Buffer.from('c00c00010001000000000004c0000201', 'hex');
  return Buffer.concat([query.subarray(0, 2), header, question, record]);
}
