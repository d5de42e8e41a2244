/** What a backup does to the etcd that it reads, and what it does when that etcd is in trouble. */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { readdirSync, readFileSync, statfsSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { zstdDecompressSync } from 'node:zlib';
import { createAttachedClusterActivities } from '../../activities/attached.ts';
import { createAwsClients } from '../../activities/cloud/aws/clients.ts';
import { getMemberStatuses, withEtcdVoters } from '../../activities/cloud/etcd/client.ts';
import { backupMutations } from '../../activities/etcd/backup-mutations.ts';
import { backupQueries } from '../../activities/etcd/backup-queries.ts';
import { requireDiskSpace } from '../../activities/etcd/disk-space.ts';
import { retentionMutations } from '../../activities/etcd/retention-mutations.ts';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { backupFolder, backupKeys } from '../../domain/etcd/backup.ts';
import { failedChecksText, skippedChecksText } from '../../domain/etcd/proof.ts';
import { putNamespace } from '../attached/kubernetes-etcd.ts';
import { BUCKET as bucket, CREDENTIALS, openTestStore, REGION } from '../machine/stand-ins.ts';
import { until } from '../waiting.ts';
import { openEtcdCluster } from './etcd-cluster.ts';
import { startEtcd } from './etcd-fixture.ts';
import { inActivity, retryActivity } from './run-handler.ts';

const metrics = `http://127.0.0.1:${await findFreeLocalPort()}`;
const [etcd, store] = await Promise.all([startEtcd(`--listen-metrics-urls=${metrics}`), openTestStore()]);
after(() => Promise.all([etcd.stop(), store[Symbol.asyncDispose]()]));
const connect = () =>
  createAwsClients({
    region: REGION,
    endpoint: store.endpoint,
    credentials: CREDENTIALS,
    requestTimeoutMs: 60_000,
  }).s3;
const s3 = connect();
const uid = await putNamespace(etcd.client, 'kube-system');

const inputOf = (zone, backup = randomUUID()) => ({
  bucket,
  zone,
  backup,
  folder: backupFolder(zone, backup),
  operation: backup,
  lease: { none: backup },
});
const settle = (input, record) =>
  inActivity(() => retentionMutations({ s3 })['backup.settle']({ ...input, record }));
const ofZone = (client = s3) => backupMutations(etcd.access, { s3: client, scratch: etcd.scratch });

function ofAttached(attachment) {
  return createAttachedClusterActivities({
    name: 'prod',
    s3,
    bucket,
    obtainTools: async () => etcd.scratch,
    readAttachment: () => attachment,
    rememberMembers: (members) => (attachment.members = members),
  });
}

async function backUp(activities, input, attempt?) {
  const record = await inActivity(() => activities['etcd.snapshot'](input), attempt);
  await settle(input, record);
  return { record, proof: await inActivity(() => activities['etcd.prove'](input)) };
}

async function metric(name) {
  const all = await text(await new Promise((resolve) => get(`${metrics}/metrics`, resolve)));
  return Number(new RegExp(`^${name} (\\S+)`, 'm').exec(all)?.[1]);
}
const snapshotsSent = () => metric('etcd_disk_backend_snapshot_duration_seconds_count');

test("a zone's first proven backup fixes which cluster the later ones must be of", async () => {
  const origin = { zone: 'zone03', domain: 'zone03.example.com', zoneCreatedAt: new Date().toISOString() };
  const expected = (change = {}) =>
    inActivity(() => backupQueries({ s3 })['backup.cluster']({ bucket, ...origin, ...change }));
  const storeProven = async (input) => {
    const claim = {
      format: 1,
      ...origin,
      backup: input.backup,
      actor: 'alice',
      startedAt: new Date().toISOString(),
    };
    await store.put(backupKeys(input.folder).claim, JSON.stringify(claim));
    const { proof } = await backUp(ofZone(), input);
    await inActivity(() => retentionMutations({ s3 })['backup.proven']({ ...input, proof }));
    return proof;
  };
  assert.equal(await expected(), null);
  await storeProven(inputOf('zone03'));
  const cluster = await expected();
  assert.deepEqual(cluster, { name: 'zone03', uid });

  const sent = await snapshotsSent();
  const take = () => inActivity(() => ofZone()['etcd.snapshot']({ ...inputOf('zone03'), cluster }));
  await etcd.client.delete().prefix('/registry/');
  await assert.rejects(take(), {
    type: 'Conflict',
    message: /etcd has been emptied[^]*etcd restore zone03 latest/,
  });
  await putNamespace(etcd.client, 'kube-system');
  await assert.rejects(take(), { type: 'Conflict', message: new RegExp(`another cluster.*expected ${uid}`) });
  assert.equal(await snapshotsSent(), sent);

  // The safety backup of the restore that repairs this must succeed, but must not redefine the cluster.
  const safety = await storeProven({ ...inputOf('zone03'), cluster, acceptsOtherCluster: true });
  assert.equal(safety.verdict, 'partly proven');
  assert.deepEqual(await expected(), cluster);
  assert.equal(await expected({ zoneCreatedAt: '2030-01-01T00:00:00.000Z' }), null);
});

test('a proof lists what the backup holds, and names the etcd that restored it', async () => {
  await putNamespace(etcd.client, 'shop');
  for (const key of [
    'configmaps/shop/a',
    'secrets/kube-system/b',
    'pods/shop/c',
    'events/shop/d',
    'example.com/widgets/shop/e',
  ])
    await etcd.client.put(`/registry/${key}`).value('{}');
  const { proof } = await backUp(ofZone(), inputOf('zone04'));
  assert.deepEqual(proof.contents, {
    objects: 5,
    applicationObjects: 2,
    kinds: { configmaps: { all: 1, lasting: 1 }, 'widgets.example.com': { all: 1, lasting: 1 } },
    namespaces: ['kube-system', 'shop'],
    byNamespace: {},
  });
  assert.equal(proof.etcd, (await etcd.client.maintenance.status()).version);

  await Promise.all(
    Array.from({ length: 600 }, (_, n) => putNamespace(etcd.client, `a-${n}-${'x'.repeat(50)}`)),
  );
  const { proof: large } = await backUp(ofZone(), inputOf('zone04'));
  assert.ok(JSON.stringify(large).length < 16_000);
  assert.equal(large.contents.namespaces.length + large.contents.unlisted, 602);
  assert.ok(large.contents.namespaces.includes('shop'));
});

test("an attached cluster's snapshot is compressed, and damage to it is a verdict", async () => {
  const activities = ofAttached({ etcd: etcd.access, scratchFolder: etcd.scratch.folder });
  const input = inputOf('prod');
  const { record, proof } = await backUp(activities, input);
  assert.equal(proof.verdict, 'proven');
  const stored = readFileSync(join(store.bucketFolder, record.key));
  assert.equal(zstdDecompressSync(stored).length, record.compression.bytes);
  assert.ok(stored.length < record.compression.bytes / 3);
  for (const damaged of [stored.subarray(0, -50), stored.with(0, 0), Buffer.concat([stored, stored])]) {
    await store.put(record.key, damaged);
    const { checks } = await inActivity(() => activities['etcd.prove'](input));
    assert.match(
      failedChecksText(checks),
      /SHA-256: it is.*restore: it (cannot be decompressed|unpacks to more)/,
    );
  }
});

test('etcd has sent the whole snapshot while the bucket has not accepted one part', async () => {
  for (let n = 0; n < 60; n++) await etcd.client.put(`large-${n}`).value(randomBytes(1_000_000));
  const slow = connect();
  const release = Promise.withResolvers<void>();
  slow.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        if (commandName === 'UploadPartCommand') await release.promise;
        return next(args);
      },
    { step: 'initialize' },
  );
  const sent = await snapshotsSent();
  const backingUp = backUp(ofZone(slow), inputOf('zone05'));
  await until('etcd ends its read transaction', 20, async () => (await snapshotsSent()) > sent, 50).finally(
    release.resolve,
  );
  assert.equal((await backingUp).proof.verdict, 'proven');
  assert.deepEqual(readdirSync(etcd.scratch.folder), []);
});

test('a bucket that refuses the upload costs etcd no snapshot', async () => {
  const sent = await snapshotsSent();
  await assert.rejects(
    inActivity(() => ofZone()['etcd.snapshot']({ ...inputOf('zone05'), bucket: 'missing' })),
  );
  assert.equal(await snapshotsSent(), sent);
});

test('a large database is not hashed while it serves, and its sample shows other data', async () => {
  for (let n = 60; n < 140; n++) await etcd.client.put(`large-${n}`).value(Buffer.alloc(1_000_000));
  const hashes = () => metric('etcd_mvcc_hash_rev_duration_seconds_count');
  const before = await hashes();
  const input = inputOf('zone06');
  assert.ok(before > 0);
  const { record, proof } = await backUp(ofZone(), input);
  assert.deepEqual([proof.verdict, await hashes()], ['proven', before]);

  await etcd.client.put('/registry/configmaps/shop/a').value('changed');
  const { sample } = await inActivity(() => ofZone()['etcd.snapshot'](inputOf('zone06')));
  await store.put(backupKeys(input.folder).record, JSON.stringify({ ...record, sample }));
  assert.match(
    failedChecksText((await inActivity(() => ofZone()['etcd.prove'](input))).checks),
    /^sample at revision/,
  );
});

test('on the disk of a node, the scratch folder leaves what the kubelet needs', async (t) => {
  process.env.KUBERNETES_SERVICE_HOST = 'in a pod';
  t.after(() => delete process.env.KUBERNETES_SERVICE_HOST);
  const { bavail, blocks, bsize } = statfsSync(etcd.folder);
  // The kubelet's default threshold for its image disk is 15%.
  const leaving = (share) => requireDiskSpace(etcd.folder, (bavail - share * blocks) * bsize);
  await assert.rejects(leaving(0.14), {
    type: 'GateFailed',
    message: /must stay free for etcd and the kubelet/,
  });
  await leaving(0.16);
});

test('an attached cluster is read from a follower, without its own member, and without a quorum', async (t) => {
  const three = await openEtcdCluster(3);
  t.after(() => three.stop());
  const { places, access } = three;
  for (const place of places)
    await three.start(
      place,
      places.filter((one) => one !== place),
      'new',
    );
  await until('a leader', 30, () => withEtcdVoters(access, (client) => putNamespace(client, 'kube-system')));
  const { endpoint } = (await getMemberStatuses(access)).find(({ id, leader }) => id === leader);
  const [leader, ...followers] = places.toSorted(
    (a, b) => Number(b.clientUrl === endpoint) - Number(a.clientUrl === endpoint),
  );
  const activities = ofAttached({
    etcd: { ...access, endpoints: [endpoint] },
    scratchFolder: etcd.scratch.folder,
  });
  const take = (attempt?) => retryActivity(() => backUp(activities, inputOf('prod'), attempt));

  assert.notEqual((await take()).record.source.member, leader.name);

  await three.kill(leader);
  assert.equal((await take()).proof.verdict, 'proven');

  await three.kill(followers[0]);
  await until('no leader', 30, async () =>
    (await getMemberStatuses(access)).every((one) => one.leader === undefined),
  );
  await assert.rejects(backUp(activities, inputOf('prod')), { type: 'NotYet' });
  const { record, proof } = await take({ age: 15_000 });
  assert.deepEqual([record.source.member, proof.verdict], [followers[1].name, 'partly proven']);
  assert.equal(
    skippedChecksText(proof.checks),
    'source: etcd had no quorum, so the snapshot may lack the last writes',
  );
  assert.deepEqual(proof.contents.namespaces, ['kube-system']);
});

test('a remembered member that now belongs to another etcd is forgotten', async (t) => {
  const two = await openEtcdCluster(2);
  t.after(() => two.stop());
  const [restored, former] = two.places.map(({ clientUrl }) => clientUrl);
  for (const place of two.places) await two.start(place);
  await until(
    'both lead',
    30,
    async () => (await getMemberStatuses(two.access)).filter(({ leader }) => leader).length === 2,
  );
  const attachment = {
    etcd: { ...two.access, endpoints: [restored] },
    members: [former, restored],
    scratchFolder: etcd.scratch.folder,
  };
  const { record } = await backUp(ofAttached(attachment), inputOf('prod'));
  assert.deepEqual([record.source.member, attachment.members], ['director-0', [restored]]);
});
