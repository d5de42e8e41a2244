/** `zonewright doctor` reports everything that an environment lacks in one run, and creates nothing. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { ModifyEbsDefaultKmsKeyIdCommand, ResetEbsDefaultKmsKeyIdCommand } from '@aws-sdk/client-ec2';
import { CreateRoleCommand, DeleteRolePolicyCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { CreateKeyCommand, DisableKeyCommand } from '@aws-sdk/client-kms';
import { PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { credentials } from '@grpc/grpc-js';
import { parse, stringify } from 'yaml';
import { workerRoleName } from '../../../domain/aws/account-names.ts';
import { WORKER_ROLES } from '../../../domain/aws/worker-roles.ts';
import { workerPolicy } from '../../../domain/iam/worker-policies.ts';
import { createIamRolesForTemporalWorkers, workerRoleArns } from '../../../sandbox/worker-roles.ts';
import { createZoneProxyCertificate, zoneProxyFiles } from '../../../sandbox/zone-proxy-certificate.ts';
import { openZoneProxy, type ZoneProxy } from '../../../workers/zone-proxy/server.ts';
import { TemporalConnectionPool } from '../../../workers/zone-proxy/upstream.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import {
  ACCOUNT,
  ADMIN,
  instanceCredentials,
  QUICK,
  REGION,
  TRUSTS_ACCOUNT,
} from '../../sandbox/aws-proxy-fixture.ts';
import { createTestUser } from './cli.ts';
import { runInProcess } from './in-process.ts';
import { AwsProxyControl } from '../../faults/harness/aws-proxy-control.ts';
import { withWarningsSentTo } from '../../../connections/warnings.ts';

const BUCKET = 'doctor-store';
const EXAMPLE = join(import.meta.dirname, '../../../examples/zone.yaml');
const ROLE = `arn:aws:iam::${ACCOUNT}:role/worker-aws`;
const PLACE = { region: REGION, accountId: ACCOUNT, bucket: BUCKET, domain: 'dev.zonewright.test' };
const profile = { ...QUICK };

let cloud: Cloud;
let zoneProxy: ZoneProxy;

/** Sets up an account that lacks only the domain's hosted zone. */
before(async () => {
  cloud = await startCloud(profile);
  await cloud.bucket(BUCKET);
  createZoneProxyCertificate(cloud.front.home, '127.0.0.1');
  const { certFile, keyFile } = zoneProxyFiles(cloud.front.home);
  // No zone exists yet, so the proxy admits no client, but it still presents its certificate.
  zoneProxy = await openZoneProxy({
    listen: '127.0.0.1:0',
    namespace: 'dev',
    identity: { certificate: readFileSync(certFile), privateKey: readFileSync(keyFile) },
    temporal: new TemporalConnectionPool({
      address: '127.0.0.1:1',
      credentials: credentials.createInsecure(),
      channelArgs: {},
    }),
  });
  zoneProxy.admit(new Map());
  const trust = { RoleName: 'worker-aws', AssumeRolePolicyDocument: TRUSTS_ACCOUNT };
  await cloud.front.iam.send(new CreateRoleCommand(trust));
  await allow(() => true);
  // The same roles that `aws setup` creates without --trust.
  await createIamRolesForTemporalWorkers(cloud.aws, PLACE, []);
});
after(async () => {
  zoneProxy.close();
  await cloud.stop();
});

/** Grants the `aws` worker role those of its required actions that pass `filter`. */
async function allow(filter: (action: string) => boolean): Promise<void> {
  const { Version, Statement } = workerPolicy('aws', PLACE);
  const some = Statement.map((one) => ({ ...one, Action: one.Action.filter(filter) }));
  const PolicyDocument = JSON.stringify({
    Version,
    Statement: some.filter(({ Action }) => Action.length > 0),
  });
  const policy = { RoleName: 'worker-aws', PolicyName: 'own', PolicyDocument };
  await cloud.front.iam.send(new PutRolePolicyCommand(policy));
}

const setVersioning = (Status: 'Enabled' | 'Suspended') =>
  cloud.front.s3.send(
    new PutBucketVersioningCommand({ Bucket: BUCKET, VersioningConfiguration: { Status } }),
  );

interface Changes {
  readonly aws?: object;
  readonly people?: object;
  readonly host?: string;
  /** Off by default, because the proxy of these tests has a loopback address. `null` leaves the setting out. */
  readonly checkReachability?: boolean | null;
  /** The role of the machine's instance profile; default: the administrator's credentials. */
  readonly as?: string;
}

/** Runs a command as a user whose context has the given changes. */
async function runAsUser(
  t: TestContext,
  { aws, host, as, people, checkReachability = false }: Changes,
  ...words: string[]
) {
  const { env } = createTestUser(t);
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const files = zoneProxyFiles(cloud.front.home);
  const address = `${host ?? '127.0.0.1'}:${zoneProxy.port}`;
  const context = {
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    zoneProxy: {
      address,
      listen: address,
      ...files,
      caFile: files.certFile,
      checkReachability: checkReachability ?? undefined,
    },
    aws: { region: REGION, endpoint: cloud.front.url, roles: { aws: ROLE }, ...aws },
    store: { bucket: BUCKET },
    people,
    environment: { name: 'dev', domain: 'dev.zonewright.test' },
  };
  writeFileSync(join(contexts, 'cloud.yaml'), stringify(context));
  const own = as === undefined ? { ...ADMIN, sessionToken: '' } : instanceCredentials(cloud.front, as);
  const keys = {
    AWS_ACCESS_KEY_ID: own.accessKeyId,
    AWS_SECRET_ACCESS_KEY: own.secretAccessKey,
    AWS_SESSION_TOKEN: own.sessionToken,
  };
  Object.assign(env, keys, { ZONEWRIGHT_CONTEXT: 'cloud' });
  const before = { ...process.env };
  Object.assign(process.env, env);
  return runInProcess(...words).finally(() => void (process.env = before));
}

/** Runs `zonewright doctor` and returns `[check, path, value]` for each finding. */
async function missing(t: TestContext, changes: Changes, ...words: string[]) {
  const { code, document, stderr } = await runAsUser(
    t,
    changes,
    'doctor',
    ...words,
    '--host',
    'aws',
    '--json',
  );
  assert.equal(code, 3, stderr);
  assert.ok(document?.format === 'diagnosis/1');
  return document.shortfalls.map(({ check, path, value }) => [check, path, value]);
}

const DELEGATION = ['delegation', 'environment.domain', 'dev.zonewright.test'];

test('doctor reports only the missing hosted zone of a prepared account, and creates nothing', async (t) => {
  const before = await cloud.front.get('inventory');
  assert.deepEqual(await missing(t, {}, EXAMPLE), [DELEGATION]);
  assert.deepEqual(await cloud.front.get('inventory'), before);
});

test('doctor reports all problems in one list', async (t) => {
  await setVersioning('Suspended');
  t.after(() => setVersioning('Enabled'));
  await cloud.front.raiseQuotas({ vpcs: 0, vCpus: 5 });
  await allow((action) => !['ec2:CreateVpc', 'route53:GetChange', 'ec2:DeleteVpc'].includes(action));
  t.after(() => allow(() => true));
  t.after(() => cloud.front.raiseQuotas({ vpcs: 1_000, vCpus: 1_000 }));
  const found = await missing(t, { host: 'localhost' });
  assert.deepEqual(found.slice(0, -1), [
    ['permissions of aws', `permissions of ${ROLE}`, ['ec2:CreateVpc', 'ec2:DeleteVpc', 'route53:GetChange']],
    ['store', 'versioning of the zone store bucket', 'Suspended'],
    ['quotas', 'quota of VPCs', 0],
    DELEGATION,
  ]);
  assert.deepEqual(
    found.at(-1)?.slice(0, 2),
    ['temporal', 'zoneProxy.address'],
    'the certificate is for another host name',
  );
});

test("zone plan refuses a zone whose machines would not trust the zone proxy's certificate", async (t) => {
  const { code, stderr } = await runAsUser(t, { host: 'localhost' }, 'zone', 'plan', EXAMPLE);
  assert.equal(code, 2);
  assert.match(
    stderr,
    /zoneProxy\.address: "localhost:\d+" — expected TLS with a certificate for "localhost"/,
  );
});

test('doctor and zone plan refuse a proxy that answers, but at an address that no border can reach', async (t) => {
  const changes = { checkReachability: true };
  assert.deepEqual(await missing(t, changes), [
    DELEGATION,
    ['temporal', 'zoneProxy.address', `127.0.0.1:${zoneProxy.port}`],
  ]);
  const { code, stderr } = await runAsUser(t, changes, 'zone', 'plan', EXAMPLE);
  assert.equal(code, 2);
  assert.match(stderr, /a border has no route to 127\.0\.0\.1.*zoneProxy\.checkReachability: false/);
});

test('doctor only warns about a private proxy in a context of 0.4.0', async (t) => {
  const warnings = [];
  const found = await withWarningsSentTo(
    (line) => warnings.push(line),
    () => missing(t, { checkReachability: null }),
  );
  assert.deepEqual(found, [DELEGATION]);
  assert.match(warnings.join(), /warning: zoneProxy\.address.*no route to 127\.0\.0\.1/);
});

test('doctor reports a zone that exceeds the vCPU quota', async (t) => {
  await cloud.front.raiseQuotas({ vCpus: 5 });
  t.after(() => cloud.front.raiseQuotas({ vCpus: 1_000 }));
  const quota = [EXAMPLE, 'quota of vCPUs of standard on-demand instances', 5];
  assert.deepEqual(await missing(t, {}, EXAMPLE), [DELEGATION, quota]);
});

test("doctor reports credentials of an account other than the environment's", async (t) => {
  const permissionsBoundary = 'arn:aws:iam::999999999999:policy/zonewright/zone';
  const found = await missing(t, { aws: { permissionsBoundary } });
  assert.deepEqual(found, [['credentials', 'account', ACCOUNT], DELEGATION]);
});

test('doctor reports a bucket that another account owns', async (t) => {
  const denied = { kind: 'error', code: 'AccessDenied', status: 403 } as const;
  await cloud.front.fault({ match: { service: 's3', action: 'HeadBucket' }, effect: denied });
  t.after(() => cloud.front.clearFaults());
  assert.deepEqual(await missing(t, {}), [['store', 'store.bucket', BUCKET], DELEGATION]);
});

test('doctor reports a region without a usable availability zone', async (t) => {
  Object.assign(profile, { closedZones: 'abcdef' });
  t.after(() => Object.assign(profile, { closedZones: '' }));
  assert.deepEqual(await missing(t, {}), [['availability zones', 'aws.region', REGION], DELEGATION]);
});

test('doctor reports expired credentials', async (t) => {
  const expired = { kind: 'error', code: 'ExpiredToken', status: 403 } as const;
  await cloud.front.fault({ match: { service: 'sts', action: '*' }, effect: expired });
  t.after(() => cloud.front.clearFaults());
  const [[check, , value] = []] = await missing(t, {});
  assert.equal(check, 'credentials');
  assert.match(String(value), /^Cannot use the AWS credentials of context "cloud"/);
});

async function diagnosis(t: TestContext, changes: Changes, ...words: string[]) {
  const { document, stderr } = await runAsUser(t, changes, 'doctor', ...words, '--json');
  assert.ok(document?.format === 'diagnosis/1', stderr);
  // The account of these tests has no hosted zone.
  const shortfalls = document.shortfalls.filter(({ check }) => check !== 'delegation');
  return { ...document, shortfalls, paths: shortfalls.map(({ path }) => path) };
}

test('without roles in the context, the roles of the stack are checked for every worker', async (t) => {
  const changes = { aws: { roles: {} } };
  const { shortfalls, skipped } = await diagnosis(t, changes);
  assert.deepEqual([shortfalls, skipped], [[], []]);
  const policy = { RoleName: workerRoleName('pki'), PolicyName: 'less' };
  const Statement = [{ Effect: 'Deny', Action: 'kms:CreateAlias', Resource: '*' }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await cloud.front.iam.send(new PutRolePolicyCommand({ ...policy, PolicyDocument }));
  t.after(() => cloud.front.iam.send(new DeleteRolePolicyCommand(policy)));
  assert.deepEqual(
    (await diagnosis(t, changes, '--host', 'pki')).shortfalls.map(({ path, value }) => [path, value]),
    [[`permissions of ${workerRoleArns(PLACE).pki}`, ['kms:CreateAlias']]],
  );
});

test('doctor reports people who can choose each other’s session name', async (t) => {
  const fixed = { StringLike: { 'sts:RoleSessionName': '${aws:username}' } };
  for (const { RoleName, Condition, expected } of [
    { RoleName: 'open', expected: ['people'] },
    { RoleName: 'fixed', Condition: fixed, expected: [] },
  ]) {
    const { Version, Statement } = JSON.parse(TRUSTS_ACCOUNT);
    const AssumeRolePolicyDocument = JSON.stringify({ Version, Statement: [{ ...Statement[0], Condition }] });
    await cloud.front.iam.send(new CreateRoleCommand({ RoleName, AssumeRolePolicyDocument }));
    const person = (name) => ({
      aws: `arn:aws:sts::${ACCOUNT}:assumed-role/${RoleName}/${name}`,
      may: 'view',
    });
    assert.deepEqual(
      (await diagnosis(t, { people: { alice: person('alice'), bob: person('bob') } })).paths,
      expected,
    );
  }
});

test('a check that AWS throttles is skipped', async (t) => {
  const proxy = new AwsProxyControl({ awsEndpoint: cloud.front.url });
  await proxy.fault([{ match: { service: 'iam', action: 'Simulate*' }, effect: { kind: 'throttle' } }]);
  t.after(() => proxy.clearFaults());
  const { shortfalls, skipped } = await diagnosis(t, {}, '--host', 'keeper');
  assert.deepEqual([shortfalls, skipped.map(({ check }) => check)], [[], ['permissions of keeper']]);
});

test('doctor reports a role in the context that cannot be assumed', async (t) => {
  const { keeper } = workerRoleArns(PLACE);
  const { shortfalls } = await diagnosis(t, { aws: { roles: { keeper } } });
  assert.deepEqual(
    shortfalls.map(({ path, value }) => [path, value]),
    [['aws.roles.keeper', keeper]],
  );
  assert.match(shortfalls[0]?.expected ?? '', /aws setup --trust/);
  const onWrongMachine = { aws: { roles: { keeper } }, as: workerRoleName('pki') };
  assert.deepEqual((await diagnosis(t, onWrongMachine, '--host', 'keeper')).paths, ['aws.roles.keeper']);
});

test("a role that trusts only the workers' machines is simulated for a user, and assumed on those machines", async (t) => {
  const { iam } = cloud.front;
  await iam.send(new CreateRoleCommand({ RoleName: 'machines', AssumeRolePolicyDocument: TRUSTS_ACCOUNT }));
  const AssumeRolePolicyDocument = TRUSTS_ACCOUNT.replace(':root', ':role/machines');
  const { Role } = await iam.send(new CreateRoleCommand({ RoleName: 'shared', AssumeRolePolicyDocument }));
  const PolicyDocument = JSON.stringify(workerPolicy('keeper', PLACE));
  await iam.send(new PutRolePolicyCommand({ RoleName: 'shared', PolicyName: 'own', PolicyDocument }));
  const aws = { roles: { keeper: Role?.Arn } };
  const { shortfalls, skipped } = await diagnosis(t, { aws });
  assert.deepEqual([shortfalls, skipped.map(({ check }) => check)], [[], ['permissions of keeper']]);
  assert.deepEqual((await diagnosis(t, { aws, as: 'machines' }, '--host', 'keeper')).shortfalls, []);
});

test("under each worker's own role, doctor finds nothing missing and lists the skipped checks", async (t) => {
  for (const host of WORKER_ROLES)
    for (const roles of [{}, workerRoleArns(PLACE)]) {
      const found = await diagnosis(t, { aws: { roles }, as: workerRoleName(host) }, '--host', host);
      assert.deepEqual(found.shortfalls, [], host);
      const skipped = found.skipped.map(({ check }) => check);
      assert.ok(skipped.includes(`permissions of ${host}`), host);
      // Only the aws worker may make these checks, which it needs to plan a hand-written input.
      for (const check of ['store', 'quotas', 'availability zones'])
        assert.equal(skipped.includes(check), host !== 'aws', `${host}: ${check}`);
      assert.equal(
        found.checks.some(({ check }) => check === 'quotas'),
        host === 'aws',
        host,
      );
    }
  const { code, stdout } = await runAsUser(
    t,
    { aws: { roles: {} }, as: workerRoleName('pki') },
    'doctor',
    '--host',
    'pki',
  );
  assert.equal(code, 0, stdout);
  assert.match(
    stdout,
    /permissions of pki +not fully checked[^]*Skipped[^]*- quotas: [^]*in the checks that ran/,
  );
});

test("under a worker's own role, doctor finds missing permissions with dry runs", async (t) => {
  await allow((action) => action !== 'ec2:CreateVpc');
  t.after(() => allow(() => true));
  const { shortfalls } = await diagnosis(t, { as: 'worker-aws' }, '--host', 'aws');
  assert.deepEqual(
    shortfalls.map(({ value }) => value),
    [['ec2:CreateVpc']],
  );
});

test('doctor reports KMS keys that EC2 cannot encrypt volumes with', async (t) => {
  const { kms, ec2 } = cloud.clients;
  const key = async (input: object = {}): Promise<string> =>
    (await kms.send(new CreateKeyCommand(input))).KeyMetadata?.Arn ?? assert.fail();
  const onlyFor = (AWS: string) => ({
    Policy: JSON.stringify({
      Statement: [{ Effect: 'Allow', Principal: { AWS }, Action: 'kms:*', Resource: '*' }],
    }),
  });
  const disabled = await key();
  await kms.send(new DisableKeyCommand({ KeyId: disabled.split('/').at(-1) }));
  await ec2.send(new ModifyEbsDefaultKmsKeyIdCommand({ KmsKeyId: disabled }));
  t.after(() => ec2.send(new ResetEbsDefaultKmsKeyIdCommand({})));
  const keys = [
    await key(),
    await key(onlyFor(ROLE)),
    await key(onlyFor(`arn:aws:iam::${ACCOUNT}:role/another`)),
    await key({ KeySpec: 'RSA_2048', KeyUsage: 'ENCRYPT_DECRYPT' }),
    'alias/misspelt',
  ];
  const workers = keys.map((kmsKey) => ({ instanceType: 't3.medium', count: 1, dataVolume: { kmsKey } }));
  const file = join(cloud.front.home, 'keys.yaml');
  const example = parse(readFileSync(EXAMPLE, 'utf8')) as object;
  writeFileSync(file, stringify({ ...example, image: { id: cloud.front.sourceImageId }, workers }));
  const { shortfalls } = await diagnosis(t, {}, file, '--host', 'aws');
  assert.deepEqual(
    shortfalls.map(({ path, expected }) => [path, expected.split(' ').slice(0, 3).join(' ')]),
    [
      ['default KMS key for EBS', 'an enabled key;'],
      ['workers[2].dataVolume.kmsKey', 'a key policy'],
      ['workers[3].dataVolume.kmsKey', 'a symmetric encryption'],
      ['workers[4].dataVolume.kmsKey', 'a KMS key'],
    ],
  );
});
