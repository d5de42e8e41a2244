/** MaintainEtcd with the border's real activities, against a real etcd of three members that has a small quota. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { after, before, test } from 'node:test';
import type { ClientReadableStream } from '@grpc/grpc-js';
import { MockActivityEnvironment } from '@temporalio/testing';
import type { Etcd3 } from 'etcd3';
import { connectEtcd, withEtcdVoters } from '../../activities/cloud/etcd/client.ts';
import { readEtcdUsage } from '../../activities/cloud/etcd/usage.ts';
import { etcdUpkeepMutations } from '../../activities/etcd/upkeep-mutations.ts';
import { etcdUpkeepQueries } from '../../activities/etcd/upkeep-queries.ts';
import { asReadOnlyActivities } from '../../activities/runtime/wrappers.ts';
import { alarmLines, MEBIBYTE, whyNotDefragmentNow, type EtcdUsage } from '../../domain/etcd/upkeep.ts';
import type { StartInput } from '../../domain/operations.ts';
import type { MaintainEtcdResult } from '../../domain/operations/etcd.ts';
import { openEtcdCluster, type EtcdCluster } from '../activities/etcd-cluster.ts';
import type { Script } from '../workflows/decisions/cloud.ts';
import { Server } from '../workflows/decisions/server.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { threeMembers } from '../domain/etcd-usage-fixture.ts';
import { createZoneQueries } from '../../activities/zone.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import type { ClusterHealth } from '../../domain/zone/state/health.ts';
import { untilValue } from '../waiting.ts';

const QUOTA = 24 * MEBIBYTE;
const LOCATION = { zone: 'zone03', bucket: 'store' };
let etcd: EtcdCluster;
let server: Server;

const usage = (): Promise<EtcdUsage> => readEtcdUsage(etcd.access, 'kubernetes');
const untilUsage = (holds: (usage: EtcdUsage) => boolean) =>
  untilValue(
    () => usage().catch(() => undefined),
    (found) => found !== undefined && holds(found),
    60,
  );
const isHealthy = (found: EtcdUsage): boolean => whyNotDefragmentNow(found) === undefined;
const withClient = <T>(body: (client: Etcd3) => Promise<T>): Promise<T> => withEtcdVoters(etcd.access, body);
const write = (key: string) =>
  withClient((client) =>
    client
      .put(key)
      .value(randomBytes(MEBIBYTE / 2))
      .exec(),
  );
const mutations = etcdUpkeepMutations(() => etcd.access);

before(async () => {
  // The same variable as on a director.
  etcd = await openEtcdCluster(3, { ETCD_QUOTA_BACKEND_BYTES: String(QUOTA) });
  for (const place of etcd.places)
    await etcd.start(
      place,
      etcd.places.filter((other) => other !== place),
      'new',
    );
  server = await Server.open(LOCATION.zone);
  await untilUsage(isHealthy);
});
after(async () => {
  await etcd.stop();
  await server.close();
});

async function fill(keyOf: (count: number) => string): Promise<void> {
  await assert.rejects(async () => {
    for (let count = 0; count < 200; count++) await write(keyOf(count));
  }, /database space exceeded/);
}

async function maintain(input: Partial<StartInput<'MaintainEtcd'>>) {
  const run = await server.start({
    type: 'MaintainEtcd',
    world: activeZone(),
    answers: {
      ...asReadOnlyActivities(etcdUpkeepQueries(() => etcd.access)),
      ...mutations,
    } as unknown as Script,
    choices: { approve: 'approve' },
    input: { ...LOCATION, cluster: 'kubernetes', onFailure: 'roll-back', ...input },
  });
  const { result, ...end } = await run.end();
  return { ...end, result: result as MaintainEtcdResult };
}

test('an etcd that is full of old revisions accepts writes again, and keeps its data', async () => {
  await withClient((client) => client.put('kept').value('yes').exec());
  await fill(() => 'overwritten');
  const full = await usage();
  assert.deepEqual(
    full.members.map(({ database }) => database?.quotaBytes),
    [QUOTA, QUOTA, QUOTA],
  );
  assert.match(alarmLines(full).join(), /^NOSPACE alarm on director-\d: the kubernetes etcd refuses writes/);
  const { type, message, result } = await maintain({ task: 'disarm' });
  assert.equal(type, 'done', message);
  assert.equal(result.defragmented.length, 3);
  for (const { beforeBytes, afterBytes } of result.defragmented)
    assert.ok(beforeBytes > QUOTA / 2 && afterBytes < 2 * MEBIBYTE, `${beforeBytes} to ${afterBytes}`);
  await write('overwritten');
  assert.deepEqual((await usage()).alarms, []);
  assert.equal(await withClient((client) => client.get('kept').string()), 'yes');
});

test('a defragmentation skips small members unless it is forced, and keeps the history', async () => {
  const { header } = await write('overwritten');
  await write('overwritten');
  assert.deepEqual((await maintain({ task: 'defrag' })).result.defragmented, []);
  assert.equal((await maintain({ task: 'defrag', force: true })).result.defragmented.length, 3);
  const { kvs } = await withClient((client) => client.get('overwritten').revision(header.revision).exec());
  assert.equal(kvs[0]?.mod_revision, header.revision);
});

test('NOSPACE stays while live data fills the quota, and can be cleared after deleting some', async () => {
  // The first rounds can still free old revisions and unused pages.
  let refused = { type: 'done', message: '' };
  for (let round = 0; round < 5 && refused.type === 'done'; round++) {
    await fill((count) => `live/${round}/${count}`);
    refused = await maintain({ task: 'disarm' });
  }
  assert.match(refused.message, /live data takes \d+ MiB of its quota of 24 MiB on director-\d; delete/);
  assert.notDeepEqual((await usage()).alarms, []);
  // A member that is sending this much data to a client that does not read it would pause until the client is done.
  const client = connectEtcd(etcd.access, etcd.access.endpoints.slice(0, 1));
  const snapshot = (await client.maintenance.snapshot()) as unknown as ClientReadableStream<unknown>;
  snapshot.on('error', () => undefined);
  await once(snapshot, 'readable');
  assert.equal(whyNotDefragmentNow(await usage()), 'director-0 is sending a snapshot');
  snapshot.cancel();
  client.close();
  await withClient((each) => each.delete().prefix('live/').exec());
  assert.equal((await maintain({ task: 'disarm' })).type, 'done');
  await write('overwritten');
});

/** The zone's health as its border reports it. There is no API server, so only the etcd layer can be healthy. */
async function etcdHealth() {
  const kubernetes = { ...etcd.access, server: `https://127.0.0.1:${await findFreeLocalPort()}` };
  const queries = asReadOnlyActivities(
    createZoneQueries({ kubernetes, etcd: etcd.access, discovery: etcd.access } as never),
  );
  const health = (await new MockActivityEnvironment().run(queries['cluster.watch'], {
    directors: [],
    limitMs: 0,
  })) as ClusterHealth;
  return health.layers[0];
}

test('CORRUPT shows in the health check, and is cleared only on request', async () => {
  const memberID = (await usage()).members[1]?.id ?? assert.fail();
  await withClient(({ maintenance }) =>
    maintenance.alarm({ action: 'Activate', alarm: 'Corrupt', memberID }),
  );
  assert.match(
    (await maintain({ task: 'disarm' })).message,
    /CORRUPT alarm; stop the instance of director-1/,
  );
  assert.partialDeepStrictEqual(await etcdHealth(), {
    state: 'unhealthy',
    problems: ['CORRUPT alarm on director-1: the kubernetes etcd refuses writes'],
  });
  assert.equal((await maintain({ task: 'disarm', corrupt: true })).type, 'done');
  assert.equal((await etcdHealth())?.state, 'healthy');
  await write('overwritten');
});

test('no member is paused while another is down, except to clear NOSPACE by force', async () => {
  await etcd.kill(etcd.places[2] ?? assert.fail());
  const degraded = await untilUsage((found) => whyNotDefragmentNow(found) === 'director-2 is not responding');
  const input = { cluster: 'kubernetes', id: degraded?.members[0]?.id ?? '' } as const;
  await assert.rejects(
    new MockActivityEnvironment().run(mutations['etcd.defragment'], input),
    /director-2 is not responding/,
  );
  await fill(() => 'overwritten');
  const { type, message, result } = await maintain({ task: 'disarm', force: true });
  assert.equal(type, 'done', message);
  assert.deepEqual(result.defragmented.map(({ member }) => member).toSorted(), ['director-0', 'director-1']);
  await write('overwritten');
});

test('a scheduled backup starts a defragmentation that is due, which does not wait for the zone lock', async () => {
  const run = await server.start({
    type: 'EtcdBackupRestore',
    world: activeZone(),
    answers: { 'etcd.usage': ({ cluster }) => (cluster === 'kubernetes' ? threeMembers(500, 100) : {}) },
    input: { ...LOCATION, actor: 'schedule:backup-zone03' },
  });
  await run.handle.result();
  const child = server.client.workflow.getHandle('defrag-zone03');
  const { defragmented } = (await child.result()) as MaintainEtcdResult;
  assert.equal(defragmented.length, 3);
  const [started] = (await child.fetchHistory()).events ?? [];
  const input = started?.workflowExecutionStartedEventAttributes?.input?.payloads?.[0]?.data ?? [];
  assert.partialDeepStrictEqual(JSON.parse(Buffer.from(input).toString()), {
    whenHeld: 'refuse',
    cluster: 'kubernetes',
  });
  await run.end();
});
