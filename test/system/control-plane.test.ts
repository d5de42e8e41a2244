/** `zonewright control-plane` when things go wrong, on a machine that boots. `aws-guide.test.ts` adds a zone and a team. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { IAM } from '@aws-sdk/client-iam';
import { STS } from '@aws-sdk/client-sts';
import { parse } from 'yaml';
import { CHECKOUT, copyCheckout } from '../project/checkout-copy.ts';
import { until } from '../waiting.ts';
import {
  BUCKET,
  computerOf,
  connection,
  DOMAIN,
  ec2,
  s3,
  sandboxCall,
  scratch,
  setInYaml,
  state,
  terminate,
} from './empty-account.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { pidsOf } from './like-aws/memory.ts';

const UP = 'zonewright control-plane up --yes';
const inventory = () => sandboxCall('inventory');
const ofKind = async (wanted) => (await inventory()).filter(({ kind }) => kind === wanted);

async function initialized(user, credentials) {
  const computer = computerOf(user, credentials);
  await computer.run(`zonewright init --region ${state.region} --domain ${DOMAIN}`);
  computer.useSandbox();
  await computer.run('zonewright context use prod');
  return computer;
}

const alice = await initialized('alice');
const bob = await initialized('bob');
const status = () => alice.json('zonewright control-plane status');

/** Asks Temporal with Alice's context, because `op list` would also find the records in the bucket. */
async function history() {
  const context = parse(readFileSync(alice.contextFile, 'utf8'));
  const client = await connectTemporal({ name: 'prod', ...context, aws: connection });
  const runs = client.workflow.list({ query: "WorkflowType = 'CleanUp'" });
  return Array.fromAsync(runs, ({ runId }) => runId).finally(() => client.connection.close());
}

function copyRelease(name) {
  const release = join(scratch, name);
  copyCheckout(release);
  symlinkSync(join(CHECKOUT, 'node_modules'), join(release, 'node_modules'));
  return release;
}

async function assertOneOfEach() {
  for (const kind of ['instance', 'vpc', 'elastic-ip', 'volume', 'launch-template'])
    assert.equal((await ofKind(kind)).length, 1, kind);
}

test('without the permissions, the quota or the instance type, nothing is created', async () => {
  const trust = { Effect: 'Allow', Principal: { AWS: state.accountId }, Action: 'sts:AssumeRole' };
  const policy = (statement) => JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
  const iam = new IAM(connection);
  const { Role } = await iam.createRole({ RoleName: 'no-ec2', AssumeRolePolicyDocument: policy(trust) });
  const allowed = {
    Effect: 'Allow',
    Action: ['iam:*', 's3:*', 'kms:*', 'cloudformation:*', 'route53:*'],
    Resource: '*',
  };
  await iam.putRolePolicy({ RoleName: 'no-ec2', PolicyName: 'own', PolicyDocument: policy(allowed) });
  const { Credentials } = await new STS(connection).assumeRole({
    RoleArn: Role.Arn,
    RoleSessionName: 'carol',
  });
  const carol = await initialized('carol', {
    AWS_ACCESS_KEY_ID: Credentials.AccessKeyId,
    AWS_SECRET_ACCESS_KEY: Credentials.SecretAccessKey,
    AWS_SESSION_TOKEN: Credentials.SessionToken,
  });
  const before = await inventory();

  assert.match(await carol.run(UP, 3), /no-ec2\/carol may not call autoscaling:.*ec2:RunInstances/);
  assert.match(await alice.run(`${UP} --instance-type t4g.small`, 2), /--instance-type[^]*t4g\.small/);
  assert.match(await alice.run(`${UP} --files missing`, 2), /Invalid --files "missing"/);
  await sandboxCall('quotas', { vCpus: 1 });
  const refused = await alice.run(UP, 2).finally(() => sandboxCall('quotas', { vCpus: 64 }));
  assert.match(refused, /quota of vCPUs/);
  await sandboxCall('quotas', { vCpus: 5 });
  const plan = await alice
    .run('zonewright control-plane up --plan')
    .finally(() => sandboxCall('quotas', { vCpus: 64 }));
  assert.match(plan, /about \$\d+.* a month[^]*is 5: request 18 /);
  assert.match(await alice.run('zonewright control-plane upgrade --yes', 3), /Cannot find a control plane/);
  assert.deepEqual(await inventory(), before);
});

test('"up" is killed during its bake and during its launch, and then leaves one of everything', async () => {
  await sandboxCall('faults', {
    match: { service: 'ec2', action: 'RunInstances', times: 1 },
    effect: { kind: 'error', code: 'PendingVerification' },
  });
  const first = alice.start(UP);
  await first.prints(/packing/);
  assert.match(await alice.run(UP, 3), /process \d+ is changing it/);
  await first.prints(/uploading the recipe/);
  assert.match(await bob.run(UP, 3), /"control-plane up" of \S+ is changing it/);
  await first.prints(/AWS is verifying the account before/);
  await until('a builder', 300, async () => (await ofKind('instance')).length > 0, 1_000);
  await first.kill('SIGKILL');

  const second = alice.start(UP);
  await second.prints(/deleting what the interrupted bake-/);
  await second.prints(/launching a t3\.small/);
  await until('the address', 120, async () => (await ec2.describeAddresses({})).Addresses.length > 0);
  await second.kill('SIGKILL');

  const { address } = await alice.json(UP);
  await assertOneOfEach();
  assert.deepEqual(await ofKind('builder-policy'), []);
  assert.equal((await ec2.describeAddresses({})).Addresses[0].PublicIp, address);
  assert.match(await bob.run(UP, 3), /already up and healthy/);
});

test('a clean-up does not take the control plane for a leftover', async () => {
  const { result } = await alice.json('zonewright op clean-up --remove --yes');
  assert.deepEqual(result, { cutOff: [], left: [], removed: 0 });
});

test('the settings and the database are encrypted in the bucket', async () => {
  const { Contents } = await s3.listObjectsV2({ Bucket: BUCKET, Prefix: 'control-plane/' });
  assert.ok(Contents.some(({ Key }) => Key.includes('temporal.db')));
  for (const { Key } of Contents) {
    const body = Buffer.from(await (await s3.getObject({ Bucket: BUCKET, Key })).Body.transformToByteArray());
    assert.doesNotMatch(body.toString('latin1'), /PRIVATE KEY|SQLite format|cluster-admin/, Key);
    assert.throws(() => gunzipSync(body), Key);
  }
});

test('an update that locks its user out is refused, and one that breaks the servers goes back', async () => {
  assert.match(await bob.run('zonewright control-plane update --yes', 2), /an entry for yourself/);
  mkdirSync(join(alice.folder, 'files'));
  writeFileSync(join(alice.folder, 'files/notify.yaml'), 'receivers: 7\n');
  setInYaml(alice.contextFile, { 'store.keepRecordsDays': 100 });
  const printed = await alice.run('zonewright control-plane update --files files --yes', 1);
  assert.match(printed, /\[serve\].*notify\.yaml[^]*went back/);
  assert.deepEqual(parse(await alice.run('zonewright control-plane context')).store, { bucket: BUCKET });
  assert.equal((await status()).unfinished, null);
});

test('an upgrade to a release whose worker cannot start goes back, and keeps the history', async () => {
  const before = await status();
  const operations = await history();
  assert.equal(operations.length, 1);
  const release = copyRelease('broken-release');
  const worker = join(release, 'workers/run-worker.ts');
  appendFileSync(worker, "throw new Error('this release is broken');\n");

  const printed = await alice.run(
    `'${process.execPath}' '${release}/clients/cli/main.ts' control-plane upgrade --yes`,
    1,
  );
  assert.match(printed, /this release is broken[^]*went back/);
  const now = await status();
  const { Reservations } = await ec2.describeInstances({ InstanceIds: [now.instanceId] });
  assert.equal(Reservations[0].Instances[0].ImageId, before.imageId);
  assert.equal(now.address, before.address);
  assert.deepEqual(await history(), operations);
  await assertOneOfEach();
});

test('a healthy update and a healthy upgrade stay', async () => {
  const { key } = await alice.json(`zonewright payload-key --file '${alice.folder}/payload.key'`);
  setInYaml(alice.contextFile, { payloadEncryption: { keys: [key], encryptWith: key.id } });
  await alice.run('zonewright control-plane update --yes');
  const { imageId } = await status();
  // Users have the compiled package rather than a checkout.
  const release = copyRelease('package');
  await alice.run(`'${process.execPath}' '${release}/bin/build.mjs'`);
  const { instanceId } = await alice.json(
    `'${process.execPath}' '${release}/dist/clients/cli/main.js' control-plane upgrade --instance-type t3.medium --yes`,
  );
  const { Reservations } = await ec2.describeInstances({ InstanceIds: [instanceId] });
  assert.equal(Reservations[0].Instances[0].InstanceType, 't3.medium');
  assert.notEqual(Reservations[0].Instances[0].ImageId, imageId);
  await assertOneOfEach();
});

test('another computer brings it back in another availability zone, after the loss of its instance and volume', async () => {
  const before = await status();
  const operations = await history();
  await terminate(before.instanceId);
  await ec2.deleteVolume({ VolumeId: (await ofKind('volume'))[0].id });
  assert.match(await alice.run('zonewright control-plane status', 3), /the instance is terminated/);
  assert.match(await alice.run('zonewright control-plane upgrade --yes', 3), /control-plane up" first/);

  const match = { service: 's3', action: 'PutObject', params: { key: '*/report.sealed' } };
  await sandboxCall('faults', { match, effect: { kind: 'error', code: 'AccessDenied', status: 403 } });
  const recovery = bob.json(`${UP} --availability-zone ${state.region}c`);
  const isExplained = async () =>
    /\[console of .*cannot report to the bucket/.test(await alice.run('zonewright control-plane logs'));
  await until('the console to say why there is no report', 240, isExplained, 10_000).finally(() =>
    fetch(`${state.awsEndpoint}/_sandbox/faults`, { method: 'DELETE' }),
  );
  const now = await recovery;
  assert.notEqual(now.availabilityZone, before.availabilityZone);
  // Reading the result needs the payload key, which this computer did not have.
  assert.match(await bob.run('zonewright context login'), /with cluster-admin access/);
  // Alice's context is unchanged, so the address and the CA are the same.
  assert.deepEqual(await history(), operations);
  await assertOneOfEach();
});

test('a damaged database is replaced by its copy, and an update finishes what that command has left', async () => {
  const { instanceId } = await status();
  const operations = await history();
  const [pid] = pidsOf(instanceId, /^[\w/-]+temporal.server/);
  const [, database] = /--db-filename=(.*?\.db)/.exec(readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
  process.kill(pid, 'SIGSTOP');
  for (const suffix of ['', '-wal'])
    writeFileSync(`/proc/${pid}/root${database}${suffix}`, 'damaged'.repeat(1_000));
  process.kill(pid, 'SIGKILL');
  await until(
    'the advice',
    120,
    async () => /up --restore-database/.test(await alice.run('zonewright control-plane status', 3)),
    5_000,
  );
  const restore = alice.start(`${UP} --restore-database`);
  await restore.prints(/waiting: /);
  await restore.kill('SIGKILL');
  const { unfinished, warnings } = await alice.json('zonewright control-plane update --yes');
  assert.equal(unfinished, null);
  assert.match(warnings.join('\n'), /^no alarm would tell you.*$/);
  assert.deepEqual(await history(), operations);
});

test('"down" deletes everything in EC2, gives the context back, and can be repeated', async () => {
  const first = await alice.json('zonewright control-plane down --yes');
  const kinds = new Set((await inventory()).map(({ kind }) => kind));
  assert.deepEqual(
    kinds,
    new Set(['role', 'instance-profile', 'kms-key', 'bucket', 'hosted-zone', 's3-prefix']),
  );
  assert.equal(parse(readFileSync(alice.contextFile, 'utf8')).temporal.embedded, true);
  assert.deepEqual(await alice.json('zonewright control-plane down --yes'), first);
});
