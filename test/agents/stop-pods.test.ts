/** The order and the time limits of a node's shutdown. `test/zone/failover.test.ts` runs it against containerd. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { beforeEach, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RunningContainer } from '../../agents/shutdown/container-runtime.ts';
import { encodeMessage, Message } from '../../agents/protobuf.ts';
import { stopPods, type StopPodsOptions } from '../../agents/shutdown/stop-pods.ts';
import { SHUTDOWN_TIMEOUT_SECONDS } from '../../domain/machines/shutdown.ts';

let events: string[];
beforeEach(() => void (events = []));

/** @param path `namespace/pod/container` */
function container(path: string, grace: number, preStop?: object, ports?: object[]): RunningContainer {
  const [namespace = '', pod = '', name = ''] = path.split('/');
  return {
    id: name,
    sandboxId: pod,
    labels: {
      'io.kubernetes.pod.namespace': namespace,
      'io.kubernetes.pod.name': pod,
      'io.kubernetes.pod.uid': pod,
      'io.kubernetes.container.name': name,
    },
    annotations: {
      'io.kubernetes.pod.terminationGracePeriod': String(grace),
      ...(preStop && { 'io.kubernetes.container.preStopHandler': JSON.stringify(preStop) }),
      ...(ports && { 'io.kubernetes.container.ports': JSON.stringify(ports) }),
    },
  };
}

const pod = (namespace: string, name: string, ...sidecars: string[]) => ({
  metadata: { namespace, name, uid: name },
  spec: { initContainers: sidecars.map((one) => ({ name: one })) },
});

/** @param pods absent if the API server is down */
function shutDown(containers: RunningContainer[], pods?: object[]): Promise<void> {
  const api: StopPodsOptions['api'] = {
    get: async () => (pods ? { items: pods } : assert.fail('connection refused')),
    patch: async (path) => void events.push(`not ready ${path.split('/').at(-2)}`),
  };
  const runtime: StopPodsOptions['runtime'] = {
    running: async () => containers,
    podIp: async () => '127.0.0.1',
    exec: async (id, command) => (events.push(`exec ${id} ${command.join(' ')}`), 1),
    async stop(id, seconds) {
      events.push(`signal ${id} ${seconds}`);
      await sleep(10);
      events.push(`stopped ${id}`);
    },
  };
  return stopPods({ node: 'node', nodeIp: '', api, runtime });
}

test('a pod leaves its Services, runs its hook and gets its grace period, before kube-system stops', async () => {
  await shutDown(
    [
      container('kube-system/dns/coredns', 300),
      container('shop/web/app', 45, { exec: { command: ['bye', 'now'] } }),
    ],
    [pod('kube-system', 'dns'), pod('shop', 'web'), pod('shop', 'finished')],
  );
  assert.deepEqual(events, [
    'not ready web',
    'exec app bye now',
    'signal app 45',
    'stopped app',
    'not ready dns',
    'signal coredns 30',
    'stopped coredns',
  ]);
});

test('sidecars stop after the other containers, in reverse order', async () => {
  const containers = ['first', 'second', 'a', 'b'].map((name) => container(`shop/web/${name}`, 30));
  await shutDown(containers, [pod('shop', 'web', 'first', 'second')]);
  assert.equal(
    events.join().replaceAll(' 30', ''),
    'not ready web,signal a,signal b,stopped a,stopped b,signal second,stopped second,signal first,stopped first',
  );
});

test('without an API server, pods still get their grace period, up to two minutes', async () => {
  await shutDown([container('shop/db/db', 3_600)]);
  assert.deepEqual(events, ['signal db 120', 'stopped db']);
});

test('a hook counts against the grace period, and ends with it', async () => {
  const since = performance.now();
  await shutDown([container('shop/web/app', 1, { sleep: { seconds: 60 } })], []);
  assert.deepEqual(events, ['signal app 2', 'stopped app']);
  assert.ok(performance.now() - since > 900 && performance.now() - since < 30_000);
});

test('an HTTP hook reaches a named port of the pod, and one that hangs ends with the grace period', async (t) => {
  const server = createServer(({ url, headers }, response) => {
    events.push(`GET ${url} ${String(headers['x-why'])}`);
    if (url === '/quit') response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  const httpHeaders = [{ name: 'X-Why', value: 'shutdown' }];
  const hook = { httpGet: { port: 'admin', path: 'quit', httpHeaders } };
  await shutDown([container('shop/web/app', 600, hook, [{ name: 'admin', containerPort: port }])], []);
  await shutDown([container('shop/web/slow', 2, { httpGet: { port, path: '/hang' } })], []);
  assert.deepEqual(
    events.map((event) => event.replace(/ \d+$/, '')),
    ['GET /quit shutdown', 'signal app', 'stopped app', 'GET /hang undefined', 'signal slow', 'stopped slow'],
  );
});

test('systemd waits for all of that', () => {
  const unit = join(import.meta.dirname, '../../examples/images/zone/units/zonewright-pods.service');
  assert.match(readFileSync(unit, 'utf8'), new RegExp(`^TimeoutStopSec=${SHUTDOWN_TIMEOUT_SECONDS}$`, 'm'));
});

// The examples of https://protobuf.dev/programming-guides/encoding/
test('messages have the wire format of protocol buffers', () => {
  const bytes = encodeMessage([1, 150], [2, 'testing'], [3, encodeMessage([1, 150])]);
  assert.equal(bytes.toString('hex'), '089601' + '120774657374696e67' + '1a03089601');
  const message = new Message(bytes);
  assert.deepEqual([message.number(1), message.text(2), message.message(3).number(1)], [150, 'testing', 150]);
});
