/** A worker stands still right after it has seen that it may act, and goes on when the zone is another's. */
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
import { fenceKey, type Fence } from '../../domain/lock/fence.ts';
import { machineFolders } from '../../domain/zone/operations/destroy.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import { activeZone } from '../domain/zone-fixtures.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { someOwner } from './run-effect.ts';
import type { Order, Orders } from './standing-worker.ts';

const { signal } = new AbortController();
const fence: Fence = { zone: 'zone03', epoch: 1, number: 1, operation: 'roll.1' };
const document = { bucket: 'standing', key: 'zones/zone03/claim.json' };

/** Each would change something at once. */
const ORDERS: readonly Order[] = [
  { activity: 'vpc.create', input: { owner: someOwner('vpc'), plan: { cidr: '172.16.0.0/23' } } },
  { activity: 'role.create', input: { owner: someOwner('role'), plan: { roleName: 'r', statements: [] } } },
  { activity: 'store-document.create', input: { owner: someOwner('a'), plan: { ...document, content: {} } } },
  { activity: 'record.write', input: { operation: 'roll.1', content: { outcome: 'done' } } },
  {
    activity: 'store.purge',
    input: { zone: 'zone03', prefixes: machineFolders('zone03', activeZone().made) },
  },
  { activity: 'instances.reboot', input: { instanceIds: ['i-0123456789abcdef0'] } },
];
/** So many requests to one server are under way at a time. */
const AT_ONCE = 40;

suite('a worker that stood still', () => {
  let cloud: Cloud;
  let way: Server;
  let worker: ChildProcess;
  /** Acts and effects of all workers. */
  let changing: readonly string[];
  /** Answers to looks at the fence, held back until each of the activities has looked. */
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
    way = await throughUs(new URL(cloud.front.url), (path, answer) => {
      if (isHeld && path.includes(fenceKey(fence.zone))) held.push(answer);
      else answer();
    });
    const { port } = way.address() as AddressInfo;
    const program = join(import.meta.dirname, 'standing-worker.ts');
    worker = fork(program, [`http://127.0.0.1:${port}`, 'standing']);
    [changing] = (await once(worker, 'message')) as [string[]];
  });
  after(async () => {
    worker.kill('SIGKILL');
    way.closeAllConnections();
    way.close();
    await cloud.stop();
  });

  const hold = async (holder: Fence) => {
    const seen = await readLockRecord(cloud.clients.s3, 'standing', holder.zone, signal);
    await writeLockRecord(cloud.clients.s3, 'standing', { ...seen.holding, ...holder }, seen, signal);
  };
  const perform = async (orders: readonly Order[]): Promise<readonly string[]> => {
    const heard = once(worker, 'message');
    worker.send({ lease: fence, orders } satisfies Orders);
    return ((await heard) as [string[]])[0];
  };
  const everything = async () => {
    const objects = await listObjectVersions(cloud.clients.s3, 'standing', '', signal);
    const things = (await cloud.front.get('inventory')) as readonly object[];
    return JSON.stringify([objects.filter(({ key }) => key !== fenceKey(fence.zone)), things]);
  };

  /** Each of them is told that it may act, and before it hears of it the worker stands still until it may no more. */
  const changesNothing = async (orders: readonly Order[]) => {
    await hold(fence);
    // What it has seen before counts no more.
    await sleep(FENCE_CHECK_TTL_MS + 100);
    const before = await everything();
    isHeld = true;
    let hasEnded = false;
    const performed = perform(orders).finally(() => (hasEnded = true));
    while (held.length < orders.length && !hasEnded) await sleep(20);
    worker.kill('SIGSTOP');
    isHeld = false;
    for (const answer of held.splice(0)) answer();
    await hold({ ...fence, number: 2, operation: 'join.1' });
    await sleep(FENCE_CHECK_TTL_MS + 100);
    worker.kill('SIGCONT');
    for (const [at, heard] of (await performed).entries())
      assert.match(heard, /^Fenced: .*"roll\.1" has lost its lease/, orders[at]?.activity);
    assert.equal(await everything(), before);
  };

  test('changes nothing by what is asked of it', () => changesNothing(ORDERS));

  test('changes nothing by any act or effect that there is', async () => {
    const orders = changing.map((activity) => ({ activity }));
    while (orders.length > 0) await changesNothing(orders.splice(0, AT_ONCE));
  });

  test('acts as long as the zone is its own', async () => {
    await hold(fence);
    assert.deepEqual(new Set(await perform(ORDERS.slice(0, 5))), new Set(['it may']));
  });
});

/** A server that passes everything on; `answered` says when an answer goes on. */
async function throughUs(to: URL, answered: (path: string, answer: () => void) => void): Promise<Server> {
  const server = createServer((asked, answer) => {
    const { method, headers, url: path = '' } = asked;
    const onward = request({ host: to.hostname, port: to.port, path, method, headers }, (given) => {
      answered(path, () => {
        answer.writeHead(given.statusCode ?? 500, given.headers);
        given.pipe(answer);
      });
    });
    onward.on('error', () => answer.destroy());
    asked.pipe(onward);
  });
  // Nor does AWS hang up within the seconds that the worker stands still.
  server.keepAliveTimeout = 0;
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}
