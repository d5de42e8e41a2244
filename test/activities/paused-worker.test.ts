/** A Temporal worker is paused right after it reads a valid fence, and resumes after another operation took the lock. */
import assert from 'node:assert/strict';
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, suite, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { FENCE_CHECK_TTL_MS } from '../../activities/cloud/fences.ts';
import { readLockRecord, writeLockRecord } from '../../activities/cloud/store/locks.ts';
import { putObject, listObjectVersions } from '../../activities/cloud/store/objects.ts';
import { zoneLockDocumentKey, type Fence } from '../../domain/lock/fence.ts';
import { storePrefixesWrittenByMachines } from '../../domain/plans/zone/destroy.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { uniqueOwner } from './run-handler.ts';
import type { ActivityCall, ActivityBatch } from './standing-worker.ts';
import { untilValue } from '../waiting.ts';

const { signal } = new AbortController();
const fence: Fence = { zone: 'zone03', epoch: 1, number: 1, operation: 'roll.1' };
const document = { bucket: 'standing', key: 'zones/zone03/claim.json' };

/** Activities that send a mutating request immediately. */
const CALLS: readonly ActivityCall[] = [
  { activity: 'vpc.create', input: { owner: uniqueOwner('vpc'), plan: { cidr: '172.16.0.0/23' } } },
  { activity: 'role.create', input: { owner: uniqueOwner('role'), plan: { roleName: 'r', statements: [] } } },
  {
    activity: 'store-document.create',
    input: { owner: uniqueOwner('a'), plan: { ...document, content: {} } },
  },
  { activity: 'record.write', input: { operation: 'roll.1', content: { outcome: 'done' } } },
  {
    activity: 'store.purge',
    input: { zone: 'zone03', prefixes: storePrefixesWrittenByMachines('zone03', activeZone().made) },
  },
  { activity: 'instances.reboot', input: { instanceIds: ['i-0123456789abcdef0'] } },
];
/** The number of activities that run concurrently. */
const BATCH_SIZE = 40;

suite('a paused Temporal worker', () => {
  let cloud: Cloud;
  let proxy: Server;
  let worker: ChildProcess;
  /** The names of all mutations and resource handler activities. */
  let mutations: readonly string[];
  /** Responses to fence reads, held back until every activity has sent its read. */
  const held: (() => void)[] = [];
  let isHeld = false;

  before(async () => {
    cloud = await startCloud();
    await cloud.bucket('standing');
    await putObject(cloud.clients.s3, { bucket: 'standing', key: 'machines/report' }, 'x', undefined, {
      signal,
    });
    const manifest = { bucket: 'standing', key: manifestKey('zone03') };
    await putObject(cloud.clients.s3, manifest, JSON.stringify(activeZone()), undefined, { signal });
    proxy = await startProxy(new URL(cloud.front.url), (path, answer) => {
      if (isHeld && path.includes(zoneLockDocumentKey(fence.zone))) held.push(answer);
      else answer();
    });
    const { port } = proxy.address() as AddressInfo;
    const program = join(import.meta.dirname, 'standing-worker.ts');
    worker = fork(program, [`http://127.0.0.1:${port}`, 'standing']);
    [mutations] = (await once(worker, 'message')) as [string[]];
  });
  after(async () => {
    worker.kill('SIGKILL');
    proxy.closeAllConnections();
    proxy.close();
    await cloud.stop();
  });

  const hold = async (holder: Fence) => {
    const seen = await readLockRecord(cloud.clients.s3, 'standing', holder.zone, signal);
    await writeLockRecord(cloud.clients.s3, 'standing', { ...seen.holding, ...holder }, seen, signal);
  };
  const perform = async (orders: readonly ActivityCall[]): Promise<readonly string[]> => {
    const outcome = once(worker, 'message');
    worker.send({ lease: fence, orders } satisfies ActivityBatch);
    return ((await outcome) as [string[]])[0];
  };
  const snapshotState = async () => {
    const objects = await listObjectVersions(cloud.clients.s3, 'standing', '', signal);
    const things = (await cloud.front.get('inventory')) as readonly object[];
    return JSON.stringify([objects.filter(({ key }) => key !== zoneLockDocumentKey(fence.zone)), things]);
  };

  /** Pauses the worker while its valid fence reads are in flight, takes its lock away, and asserts that nothing changes. */
  const assertFenced = async (orders: readonly ActivityCall[]) => {
    await hold(fence);
    // Let cached fence reads expire.
    await sleep(FENCE_CHECK_TTL_MS + 100);
    const before = await snapshotState();
    isHeld = true;
    let hasEnded = false;
    const performed = perform(orders).finally(() => (hasEnded = true));
    await untilValue(() => held.length >= orders.length || hasEnded, Boolean, 120, 20);
    worker.kill('SIGSTOP');
    isHeld = false;
    for (const answer of held.splice(0)) answer();
    await hold({ ...fence, number: 2, operation: 'join.1' });
    await sleep(FENCE_CHECK_TTL_MS + 100);
    worker.kill('SIGCONT');
    for (const [at, outcome] of (await performed).entries())
      assert.match(outcome, /^Fenced: .*"roll\.1" has lost its lock/, orders[at]?.activity);
    assert.equal(await snapshotState(), before);
  };

  test('changes nothing when it resumes after losing its lease', () => assertFenced(CALLS));

  test('is fenced in every mutation and resource handler', async () => {
    const orders = mutations.map((activity) => ({ activity }));
    while (orders.length > 0) await assertFenced(orders.splice(0, BATCH_SIZE));
  });

  test('makes changes while it still holds the lease', async () => {
    await hold(fence);
    assert.deepEqual(new Set(await perform(CALLS.slice(0, 5))), new Set(['allowed']));
  });
});

/** Starts a forwarding proxy. It passes each response to a callback, which decides when to release it. */
async function startProxy(to: URL, onResponse: (path: string, answer: () => void) => void): Promise<Server> {
  const server = createServer((incoming, answer) => {
    const { method, headers, url: path = '' } = incoming;
    const onward = request({ host: to.hostname, port: to.port, path, method, headers }, (upstream) => {
      onResponse(path, () => {
        answer.writeHead(upstream.statusCode ?? 500, upstream.headers);
        upstream.pipe(answer);
      });
    });
    onward.on('error', () => answer.destroy());
    incoming.pipe(onward);
  });
  // Like AWS, keep connections open while the worker is paused.
  server.keepAliveTimeout = 0;
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}
