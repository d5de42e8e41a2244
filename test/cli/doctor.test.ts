/** What an environment lacks is said at once, whatever it is; nothing is made meanwhile. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { CreateRoleCommand, PutRolePolicyCommand } from '@aws-sdk/client-iam';
import { PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { Client, credentials } from '@grpc/grpc-js';
import { stringify } from 'yaml';
import { workerPolicy } from '../../domain/worker-policies.ts';
import { makeZoneProxyIdentity, zoneProxyFiles } from '../../sandbox/zone-proxy-identity.ts';
import { openZoneProxy, type ZoneProxy } from '../../workers/zone-proxy/server.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { ACCOUNT, ADMIN, QUICK, REGION, TRUSTS_ACCOUNT } from '../sandbox/aws-front.ts';
import { freshPerson } from './cli.ts';
import { ran } from './in-process.ts';

const BUCKET = 'doctor-store';
const EXAMPLE = join(import.meta.dirname, '../../examples/zone.yaml');
const ROLE = `arn:aws:iam::${ACCOUNT}:role/worker-aws`;
const profile = { ...QUICK };

let cloud: Cloud;
let door: ZoneProxy;

/** An account that is ready, but for the domain's hosted zone. */
before(async () => {
  cloud = await startCloud(profile);
  await cloud.bucket(BUCKET);
  makeZoneProxyIdentity(cloud.front.home, '127.0.0.1');
  const { certFile, keyFile } = zoneProxyFiles(cloud.front.home);
  // No zone is there yet: it lets nobody in, and says who it is all the same.
  door = await openZoneProxy({
    ...{ listen: '127.0.0.1:0', namespace: 'dev' },
    identity: { certificate: readFileSync(certFile), privateKey: readFileSync(keyFile) },
    temporal: new Client('127.0.0.1:1', credentials.createInsecure()),
  });
  door.admit(new Map());
  const trust = { RoleName: 'worker-aws', AssumeRolePolicyDocument: TRUSTS_ACCOUNT };
  await cloud.front.iam.send(new CreateRoleCommand(trust));
  await allow(() => true);
});
after(async () => {
  door.close();
  await cloud.stop();
});

/** Lets the worker `aws` do what it has to, as far as `filter` lets it. */
async function allow(filter: (action: string) => boolean): Promise<void> {
  const { Version, Statement } = workerPolicy('aws', { region: REGION, accountId: ACCOUNT, bucket: BUCKET });
  const some = Statement.map((one) => ({ ...one, Action: one.Action.filter(filter) }));
  const PolicyDocument = JSON.stringify({
    Version,
    Statement: some.filter(({ Action }) => Action.length > 0),
  });
  const policy = { RoleName: 'worker-aws', PolicyName: 'own', PolicyDocument };
  await cloud.front.iam.send(new PutRolePolicyCommand(policy));
}

const keepVersions = (Status: 'Enabled' | 'Suspended') =>
  cloud.front.s3.send(
    new PutBucketVersioningCommand({ Bucket: BUCKET, VersioningConfiguration: { Status } }),
  );

interface Changes {
  readonly aws?: object;
  readonly host?: string;
}

/** What a command says to a person whose context differs in this. */
async function asPerson(t: TestContext, { aws, host }: Changes, ...words: string[]) {
  const { env } = freshPerson(t);
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const files = zoneProxyFiles(cloud.front.home);
  const address = `${host ?? '127.0.0.1'}:${door.port}`;
  const context = {
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    zoneProxy: { address, listen: address, ...files, caFile: files.certFile },
    aws: { region: REGION, endpoint: cloud.front.url, roles: { aws: ROLE }, ...aws },
    store: { bucket: BUCKET },
    environment: { name: 'dev', domain: 'dev.zonewright.test' },
  };
  writeFileSync(join(contexts, 'cloud.yaml'), stringify(context));
  const keys = { AWS_ACCESS_KEY_ID: ADMIN.accessKeyId, AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey };
  Object.assign(env, keys, { ZONEWRIGHT_CONTEXT: 'cloud' });
  const before = { ...process.env };
  t.after(() => void (process.env = before));
  Object.assign(process.env, env);
  return ran(...words);
}

/** What `zonewright doctor` finds: `[check, path, value]` of each. */
async function missing(t: TestContext, changes: Changes, ...words: string[]) {
  const { code, document, stderr } = await asPerson(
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

test('an account that is ready lacks only what was not made, and nothing is made', async (t) => {
  const before = await cloud.front.get('inventory');
  assert.deepEqual(await missing(t, {}, EXAMPLE), [DELEGATION]);
  assert.deepEqual(await cloud.front.get('inventory'), before);
});

test('everything that is missing stands in one list', async (t) => {
  await keepVersions('Suspended');
  t.after(() => keepVersions('Enabled'));
  await cloud.front.raiseQuotas({ vpcs: 0, vCpus: 5 });
  await allow((action) => !['ec2:CreateVpc', 'route53:GetChange', 'ec2:DeleteVpc'].includes(action));
  t.after(() => allow(() => true));
  t.after(() => cloud.front.raiseQuotas({ vpcs: 1_000, vCpus: 1_000 }));
  const found = await missing(t, { host: 'localhost' });
  assert.deepEqual(found.slice(0, -1), [
    ['permissions of aws', `permissions of ${ROLE}`, ['ec2:CreateVpc', 'ec2:DeleteVpc', 'route53:GetChange']],
    ['store', 'versioning of the store', 'Suspended'],
    ['quotas', 'quota of VPCs', 0],
    DELEGATION,
  ]);
  assert.deepEqual(found.at(-1)?.slice(0, 2), ['temporal', 'zoneProxy.address'], 'another name than its own');
});

test('no zone is planned whose machines would not trust what they reach Temporal by', async (t) => {
  const { code, stderr } = await asPerson(t, { host: 'localhost' }, 'zone', 'plan', EXAMPLE);
  assert.equal(code, 2);
  assert.match(
    stderr,
    /zoneProxy\.address: "localhost:\d+" — expected TLS with a certificate for "localhost"/,
  );
});

test('a zone that the account has no room for', async (t) => {
  await cloud.front.raiseQuotas({ vCpus: 5 });
  t.after(() => cloud.front.raiseQuotas({ vCpus: 1_000 }));
  const quota = [EXAMPLE, 'quota of vCPUs of standard on-demand instances', 5];
  assert.deepEqual(await missing(t, {}, EXAMPLE), [DELEGATION, quota]);
});

test('credentials of another account than the environment is in', async (t) => {
  const permissionsBoundary = 'arn:aws:iam::999999999999:policy/zonewright/zone';
  const found = await missing(t, { aws: { permissionsBoundary } });
  assert.deepEqual(found, [['credentials', 'account', ACCOUNT], DELEGATION]);
});

test('a bucket of somebody else', async (t) => {
  const denied = { kind: 'error', code: 'AccessDenied', status: 403 } as const;
  await cloud.front.fault({ match: { service: 's3', action: 'HeadBucket' }, effect: denied });
  t.after(() => cloud.front.clearFaults());
  assert.deepEqual(await missing(t, {}), [['store', 'store.bucket', BUCKET], DELEGATION]);
});

test('a region without an availability zone', async (t) => {
  Object.assign(profile, { closedZones: 'abcdef' });
  t.after(() => Object.assign(profile, { closedZones: '' }));
  assert.deepEqual(await missing(t, {}), [['availability zones', 'aws.region', REGION], DELEGATION]);
});

test('credentials that have expired', async (t) => {
  const expired = { kind: 'error', code: 'ExpiredToken', status: 403 } as const;
  await cloud.front.fault({ match: { service: 'sts', action: '*' }, effect: expired });
  t.after(() => cloud.front.clearFaults());
  const [[check, , value] = []] = await missing(t, {});
  assert.equal(check, 'credentials');
  assert.match(String(value), /^Cannot use the AWS credentials of context "cloud"/);
});
