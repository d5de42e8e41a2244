import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import {
  CreateTagsCommand,
  DescribeImagesCommand,
  RegisterImageCommand,
  waitUntilImageAvailable,
} from '@aws-sdk/client-ec2';
import {
  CreateHostedZoneCommand,
  CreateReusableDelegationSetCommand,
  DeleteHostedZoneCommand,
} from '@aws-sdk/client-route-53';
import {
  CreateBucketCommand,
  DeleteBucketEncryptionCommand,
  DeletePublicAccessBlockCommand,
  ListObjectsV2Command,
  PutBucketPolicyCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { parse as parseYaml, stringify } from 'yaml';
import { completePlaceholder } from '../../../clients/cli/shell/completion.ts';
import { followBakeLog } from '../../../planning/images/bake-log.ts';
import {
  findOperationRecord,
  readOperationRecords,
  type OperationRecord,
} from '../../../clients/runs/records.ts';
import { zoneStoreIssues } from '../../../planning/account/zone-store.ts';
import { planOperation } from '../../../planning/plan-operation.ts';
import { planPreparedZone } from '../../../planning/zones/prepare.ts';
import { readZoneSpec } from '../../../planning/zones/read-spec.ts';
import { loadContext } from '../../../connections/contexts.ts';
import { AGENTS } from '../../../domain/agents.ts';
import { recipeArchiveKey } from '../../../domain/image/archive.ts';
import { RELEASE_TAG, AGENTS_TAG } from '../../../domain/image/tags.ts';
import { LOG_AGENTS } from '../../../domain/machines/logs.ts';
import { MONITORING_AGENTS } from '../../../domain/machines/monitoring.ts';
import { VERIFIED_TAG } from '../../../domain/resources/image-verification.ts';
import { emptyServicesRecord, servicesRecordKey } from '../../../domain/services/state/record.ts';
import { manifestKey, newManifest, type ZoneManifest } from '../../../domain/zone/state/zone-manifest.ts';
import { UNLIMITED_QUOTA } from '../../../sandbox/aws/proxy/profiles.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { servicesOf, withServices } from '../../workflows/decisions/running-services.ts';
import { activeZone } from '../../workflows/decisions/zones.ts';
import { ACCOUNT, ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { createTestUser, type CliResult } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { ZONEWRIGHT_VERSION } from '../../../domain/release.ts';

const EXAMPLE = join(import.meta.dirname, '../../../examples/zone.yaml');
const BUCKET = 'cli-zone-store';
const IMAGE = 'ami-0123456789abcdef0';

let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(BUCKET);
});
after(() => cloud.stop());

interface CloudUser {
  readonly folder: string;
  readonly env: Readonly<Record<string, string>>;
  readonly run: (...args: string[]) => Promise<CliResult>;
}

/** Creates a user whose context points at the emulated AWS, with the given overrides. */
function cloudUser(
  t: TestContext,
  aws: object = {},
  secretAccessKey = ADMIN.secretAccessKey,
  environment: object = {},
): CloudUser {
  const { folder, env } = createTestUser(t);
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const context = {
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, ...aws },
    store: { bucket: BUCKET },
    environment: { name: 'dev', domain: 'dev.zonewright.test', ...environment },
    // No name server listens here; planning does not need one.
    dns: { resolvers: ['127.0.0.1'] },
  };
  writeFileSync(join(contexts, 'cloud.yaml'), stringify(context));
  const credentials = { AWS_ACCESS_KEY_ID: ADMIN.accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
  Object.assign(env, credentials, { ZONEWRIGHT_CONTEXT: 'cloud' });
  return { folder, env, run: (...args) => runWithEnv(env, ...args) };
}

async function put(key: string, content: unknown): Promise<void> {
  await cloud.clients.s3.send(
    new PutObjectCommand({ Bucket: BUCKET, Key: key, Body: JSON.stringify(content) }),
  );
}

/** Stores a manifest for the example zone in which only the VPC has been created. */
async function writeManifest(
  zone: string,
  imageId: string,
  state: ZoneManifest['state'],
): Promise<ZoneManifest> {
  const { spec } = await readZoneSpec(EXAMPLE);
  const facts = {
    accountId: '123456789012',
    bucket: BUCKET,
    storePrefix: '',
    temporal: { address: 'temporal:7233', namespace: 'dev' },
  };
  const other = { ...spec, zone: Number(zone.slice(4)) };
  const plan = planPreparedZone({ spec: other, facts }, imageId);
  const step = plan.steps.find(({ kind }) => kind === 'vpc');
  assert.ok(step);
  const owner = {
    environment: plan.environment,
    operation: 'create-it.12345678',
    step: step.step,
    incarnation: 1,
    version: ZONEWRIGHT_VERSION,
    name: step.name,
  };
  const made = [{ step: step.step, kind: step.kind, owner, plan: step.plan, ref: { id: 'vpc-0a1b2c3d' } }];
  const manifest: ZoneManifest = { ...newManifest(plan, other, new Date().toISOString()), state, made };
  await put(manifestKey(zone), manifest);
  return manifest;
}

async function registerImage(name: string, tags: Readonly<Record<string, string>>): Promise<string> {
  const { ec2 } = cloud.clients;
  const source = new DescribeImagesCommand({ ImageIds: [cloud.front.sourceImageId] });
  const SnapshotId = (await ec2.send(source)).Images?.[0]?.BlockDeviceMappings?.[0]?.Ebs?.SnapshotId;
  const BlockDeviceMappings = [{ DeviceName: '/dev/xvda', Ebs: { SnapshotId } }];
  const answer = await ec2.send(
    new RegisterImageCommand({ Name: name, RootDeviceName: '/dev/xvda', BlockDeviceMappings }),
  );
  const id = answer.ImageId ?? '';
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await ec2.send(new CreateTagsCommand({ Resources: [id], Tags }));
  const waiter = { client: ec2, maxWaitTime: 30, minDelay: 0.2, maxDelay: 1 };
  await waitUntilImageAvailable(waiter, { ImageIds: [id] });
  return id;
}

test('zone list and zone show read the manifests, and --all includes destroyed zones', async (t) => {
  const { env, run } = cloudUser(t);
  await writeManifest('zone04', IMAGE, 'active');
  await writeManifest('zone05', IMAGE, 'destroyed');
  Object.assign(process.env, env);
  assert.deepEqual(await completePlaceholder('zone', {}), ['zone04'], 'offered by completion');
  const listed = JSON.parse((await run('zone', 'list', '--json')).stdout) as {
    zones: { zone: string; state: string }[];
  };
  assert.deepEqual(
    listed.zones.map(({ zone, state }) => [zone, state]),
    [['zone04', 'active']],
  );
  assert.match((await run('zone', 'list', '--all')).stdout, /^zone05 .* destroyed /m);
  const shown = await run('zone', 'show', 'zone04', '--parts');
  assert.equal(shown.code, 0, shown.stderr);
  assert.match(shown.stdout, /^zone04\.dev\.zonewright\.test: active/);
  assert.match(shown.stdout, /^network\/vpc +vpc +vpc-0a1b2c3d$/m);
});

test('an unknown zone is refused, and the error lists the existing zones', async (t) => {
  const { run } = cloudUser(t);
  await writeManifest('zone04', IMAGE, 'active');
  const { code, stderr } = await run('zone', 'show', 'zone14');
  assert.equal(code, 2);
  assert.match(
    stderr,
    /^error: Cannot find zone "zone14" in "dev\.zonewright\.test"\n {2}expected: one of .*zone04/,
  );
});

test('zone destroy shows its plan, needs --yes without a terminal, and refuses a destroyed zone', async (t) => {
  const { run } = cloudUser(t);
  await writeManifest('zone04', IMAGE, 'active');
  await writeManifest('zone05', IMAGE, 'destroyed');
  const plan = await run('zone', 'destroy', 'zone04', '--plan', '--json');
  const { layers } = JSON.parse(plan.stdout) as { layers: { id: string }[][] };
  assert.deepEqual(
    layers.flat().map(({ id }) => id),
    ['vpc-0a1b2c3d'],
  );
  const unconfirmed = await run('zone', 'destroy', 'zone04');
  assert.equal(unconfirmed.code, 2);
  assert.match(unconfirmed.stderr, /and its 1 resources\?" without a terminal\n {2}expected: --yes/);
  const gone = await run('zone', 'destroy', 'zone05', '--yes');
  assert.equal(gone.code, 3);
  assert.match(gone.stderr, /is already destroyed/);
});

function zoneFile(folder: string, change: (spec: Record<string, Record<string, unknown>>) => void): string {
  const spec = parseYaml(readFileSync(EXAMPLE, 'utf8')) as Record<string, Record<string, unknown>>;
  spec['image'] = { id: cloud.front.sourceImageId };
  change(spec);
  const path = join(folder, 'zone.yaml');
  writeFileSync(path, stringify(spec));
  return path;
}

test('zone plan is printed and has the same hash every time', async (t) => {
  const { folder, run } = cloudUser(t);
  const file = zoneFile(folder, () => {});
  const callsSoFar = async () => ((await cloud.front.get('calls')) as unknown[]).length;
  const before = await callsSoFar();
  const text = await run('zone', 'plan', file);
  assert.equal(text.code, 0, text.stderr);
  const calls = (await callsSoFar()) - before;
  assert.ok(calls > 0 && calls < 40, `${calls} calls to AWS`);
  assert.match(text.stdout, /^ {2}quotas +with this zone VPCs \d+ of \d+, Elastic IP addresses/m);
  assert.match(text.stdout, /^Zone zone03\.dev\.zonewright\.test in us-east-1, account 123456789012/);
  const hashes = await Promise.all(
    [1, 2].map(
      async () => (JSON.parse((await run('zone', 'plan', file, '--json')).stdout) as { hash: string }).hash,
    ),
  );
  assert.equal(hashes[0], hashes[1]);
  assert.match(text.stdout, new RegExp(`plan ${hashes[0]?.slice(0, 12)}`));
});

test('zone plan refuses unavailable instance types, availability zones and images, and an existing zone', async (t) => {
  const { folder, run } = cloudUser(t);
  const refused = async (change: (spec: Record<string, Record<string, unknown>>) => void) => {
    const { code, stderr } = await run('zone', 'plan', zoneFile(folder, change));
    assert.equal(code, 2, stderr);
    return stderr;
  };
  const types = await refused((spec) => {
    spec['border'] = { ...spec['border'], instanceType: 't9.huge' };
    spec['director'] = { ...spec['director'], instanceType: 't4g.medium' };
  });
  assert.match(types, /border\.instanceType: "t9\.huge" — expected an instance type that this region offers/);
  assert.match(
    types,
    /director\.instanceType: "t4g\.medium" — expected an instance type for x86_64.*is for arm64/,
  );
  const zones = await refused((spec) => {
    Object.assign(spec, { availabilityZones: ['us-east-1a', 'us-east-1b', 'us-east-1z'] });
  });
  assert.match(
    zones,
    /availabilityZones\[2\]: "us-east-1z" — expected an availability zone that this account/,
  );
  const offered = await refused((spec) => {
    Object.assign(spec, { availabilityZones: ['us-east-1e', 'us-east-1b', 'us-east-1c'] });
  });
  assert.match(
    offered,
    /border\.instanceType: "t3\.small" — expected an instance type that us-east-1e offers: .*us-east-1a/,
  );
  const image = await refused((spec) => {
    spec['image'] = { id: IMAGE };
  });
  assert.match(image, /image\.id: "ami-0123456789abcdef0" — expected an image that exists/);
  const earlier = await registerImage('an-earlier-one', {
    [RELEASE_TAG]: ZONEWRIGHT_VERSION,
    [AGENTS_TAG]: 'join presence border',
  });
  const without = await refused((spec) => {
    spec['image'] = { id: earlier };
  });
  assert.match(
    without,
    /image\.id: .* — expected an image with the agent "api-proxy", .*baked by another zonewright version/,
  );
  const file = zoneFile(folder, (spec) => Object.assign(spec, { zone: 7 }));
  await writeManifest('zone07', IMAGE, 'active');
  const existing = await run('zone', 'plan', file);
  assert.equal(existing.code, 3);
  assert.match(existing.stderr, /Cannot create zone "zone07\..*": it is active/);
});

test('a zone file without a zone number gets the first free number that this account hosts', async (t) => {
  const { folder, run } = cloudUser(t, {}, ADMIN.secretAccessKey, { zones: 'odd' });
  await writeManifest('zone01', IMAGE, 'active');
  await writeManifest('zone03', IMAGE, 'destroyed');
  const { stdout, stderr } = await run(
    'zone',
    'plan',
    zoneFile(folder, (spec) => delete spec['zone']),
  );
  assert.match(stdout, /^Zone zone03\.dev/, stderr);
  assert.match(stdout, /^note: zone03 is the first free zone name; add "zone: 3" to the zone file/m);
  const even = await run(
    'zone',
    'plan',
    zoneFile(folder, (spec) => Object.assign(spec, { zone: 4 })),
  );
  assert.equal(even.code, 2);
  assert.match(
    even.stderr,
    /zone: 4 — expected a zone number that is assigned to this account by .*: 1, 3, 5, 7, 9, 11, 13, 15/,
  );
});

test('zone delegation lists NS records before any zone exists, and zone plan detects an overlapping hosted zone', async (t) => {
  const { folder, run } = cloudUser(t, {}, ADMIN.secretAccessKey, { zones: [2, 5] });
  const { route53 } = cloud.clients;
  const file = zoneFile(folder, (spec) => Object.assign(spec, { zone: 5 }));
  const first = await run('zone', 'plan', file);
  assert.match(first.stdout, /delegation set {2}none yet: this plan creates one/, first.stderr);
  const none = await run('zone', 'delegation');
  assert.equal(none.code, 3);
  const reference = /--caller-reference (\S+)"/.exec(none.stderr)?.[1] ?? '';
  const { DelegationSet } = await route53.send(
    new CreateReusableDelegationSetCommand({ CallerReference: reference }),
  );
  const [server = ''] = DelegationSet?.NameServers ?? [];
  const listed = await run('zone', 'delegation');
  for (const zone of ['zone02', 'zone05'])
    assert.ok(listed.stdout.includes(`${zone}.dev.zonewright.test. 3600 IN NS ${server}.`), listed.stdout);
  const planned = await run('zone', 'plan', file);
  assert.ok(planned.stdout.includes(`+ ${server}`), planned.stdout + planned.stderr);

  const parent = { Name: 'zonewright.test', CallerReference: 'parent', DelegationSetId: DelegationSet?.Id };
  const { HostedZone } = await route53.send(new CreateHostedZoneCommand(parent));
  t.after(() => route53.send(new DeleteHostedZoneCommand({ Id: HostedZone?.Id })));
  const conflict = await run('zone', 'plan', file);
  assert.equal(conflict.code, 2);
  assert.match(
    conflict.stderr,
    /hosted zones of delegation set \w+: "zonewright\.test \(Z\w+\)" — expected no parent or subdomain of/,
  );
});

test('a bucket that is unfit as the zone store is refused with all of its problems', async (t) => {
  const { s3 } = cloud.clients;
  const issues = async (bucket: string, account = ACCOUNT) =>
    (await zoneStoreIssues({ s3 }, { store: { bucket }, aws: { region: REGION } }, account)).map(
      ({ path, value }) => [path, value],
    );
  assert.deepEqual(await issues(BUCKET), [['policy of the zone store bucket', 'none']]);
  const Condition = { Bool: { 'aws:SecureTransport': 'false' } };
  const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:*', Resource: '*', Condition }];
  const onlyTls = { Bucket: BUCKET, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) };
  await s3.send(new PutBucketPolicyCommand(onlyTls));
  assert.deepEqual(await issues(BUCKET), []);
  assert.deepEqual(await issues('nowhere'), [['store.bucket', 'nowhere']]);
  assert.deepEqual(await issues(BUCKET, '999999999999'), [['store.bucket', BUCKET]]);

  const Bucket = 'open-to-all';
  await s3.send(new CreateBucketCommand({ Bucket }));
  await s3.send(new DeletePublicAccessBlockCommand({ Bucket }));
  await s3.send(new DeleteBucketEncryptionCommand({ Bucket }));
  assert.deepEqual(await issues(Bucket), [
    ['versioning of the zone store bucket', 'never enabled'],
    ['public access to the zone store bucket', {}],
    ['encryption of the zone store bucket', 'none'],
    ['policy of the zone store bucket', 'none'],
  ]);

  const { folder, run } = cloudUser(t);
  const denied = { kind: 'error', code: 'AccessDenied', status: 403 } as const;
  await cloud.front.fault({ match: { service: 's3', action: 'HeadBucket' }, effect: denied });
  for (const command of planCommands(folder)) {
    const { code, stderr } = await run(...command);
    assert.equal(code, 2);
    assert.match(
      stderr,
      /context "cloud".*\n.*store\.bucket: .* — expected a bucket of account 123456789012/,
    );
  }
  await cloud.front.clearFaults();
});

/** The commands that check an account before creating anything in it. */
function planCommands(folder: string): string[][] {
  writeFileSync(join(folder, 'recipe.yaml'), stringify({ name: 'tiny', instanceType: 't3.small' }));
  return [
    ['zone', 'plan', zoneFile(folder, () => {})],
    ['image', 'bake', folder, '--source', cloud.front.sourceImageId, '--plan'],
  ];
}

test("credentials of an account other than the environment's are refused", async (t) => {
  const { folder, run } = cloudUser(t, {
    permissionsBoundary: 'arn:aws:iam::999999999999:policy/zonewright/zone',
  });
  for (const command of planCommands(folder)) {
    const { code, stderr } = await run(...command);
    assert.equal(code, 2);
    assert.match(stderr, /account: "123456789012" — expected credentials of account 999999999999/);
  }
});

test("a zone file whose environment differs from the context's is refused", async (t) => {
  const { folder, run } = cloudUser(t);
  // An unrelated zone with the same name exists in this environment.
  await writeManifest('zone08', IMAGE, 'active');
  const file = zoneFile(folder, (spec) => {
    Object.assign(spec, { zone: 8 });
    spec['environment'] = { ...spec['environment'], domain: 'prod.example.com' };
  });
  const { code, stderr } = await run('zone', 'plan', file);
  assert.equal(code, 2);
  assert.match(
    stderr,
    /environment\.domain: "prod\.example\.com" — expected "dev\.zonewright\.test", the environment of context "cloud"/,
  );
});

test('an invalid zone file is refused with path, value and expectation', async (t) => {
  const { folder, run } = cloudUser(t);
  const file = zoneFile(folder, (spec) => {
    spec['network'] = { ...spec['network'], ipv6: true };
    spec['kubernetes'] = { ...spec['kubernetes'], version: '1.2' };
  });
  const { code, stderr } = await run('zone', 'plan', file);
  assert.equal(code, 2);
  assert.match(stderr, /kubernetes\.version: "1\.2" — expected /);
  assert.match(stderr, /network\.ipv6: true — expected /);
  const missing = await run('zone', 'create', join(folder, 'none.yaml'), '--yes');
  assert.equal(missing.code, 2);
});

test('image list and show describe images, and image gc and rm keep those in use', async (t) => {
  const { run } = cloudUser(t);
  const tags = (bake: string) => ({
    'zonewright:bake': bake,
    'zonewright:recipe': 'zone',
    'zonewright:recipe-digest': 'd'.repeat(64),
    'zonewright:source-image': 'ami-source',
    'zonewright:architecture': 'x86_64',
  });
  const used = await registerImage('used', { ...tags('b1'), [VERIFIED_TAG]: 'b1' });
  const broken = await registerImage('broken', tags('b2'));
  await registerImage('foreign', { team: 'others' });
  await writeManifest('zone06', used, 'active');
  const { images } = JSON.parse((await run('image', 'list', '--json')).stdout) as {
    images: { id: string; verified: boolean }[];
  };
  assert.deepEqual(
    new Map(images.map(({ id, verified }) => [id, verified])),
    new Map([
      [used, true],
      [broken, false],
    ]),
  );
  const shown = await run('image', 'show', used);
  assert.match(shown.stdout, /^used by +zone zone06\.dev\.zonewright\.test$/m);
  const refused = await run('image', 'rm', used, '--yes');
  assert.equal(refused.code, 3);
  assert.match(refused.stderr, /is used by zone zone06/);
  const plan = await run('image', 'gc', '--keep', '0', '--plan', '--json');
  assert.deepEqual(JSON.parse(plan.stdout), { format: 'removed-images/1', remove: [broken], removed: [] });
  const collected = await run('image', 'gc', '--keep', '0', '--yes', '--json');
  assert.deepEqual(JSON.parse(collected.stdout), {
    format: 'removed-images/1',
    remove: [broken],
    removed: [broken],
  });
  assert.equal((await run('image', 'show', broken)).code, 2);
  assert.equal((await run('image', 'show', used)).code, 0);
});

test('image bake --plan prints the plan and uploads nothing to the zone store', async (t) => {
  const { folder, run } = cloudUser(t);
  const source = await registerImage('a-source', {});
  const recipe = { name: 'tiny', architecture: 'x86_64', instanceType: 't3.small' };
  writeFileSync(join(folder, 'recipe.yaml'), stringify(recipe));
  const { code, stdout, stderr } = await run('image', 'bake', folder, '--source', source, '--plan', '--json');
  assert.equal(code, 0, stderr);
  const { content, image } = JSON.parse(stdout) as {
    content: { recipe: { digest: string }; sourceImageId: string };
    image: string | null;
  };
  assert.equal(content.sourceImageId, source);
  assert.equal(image, null);
  const builder = ['--instance-type', 't3.medium', '--availability-zone'];
  const planned = (zone: string) =>
    run('image', 'bake', folder, '--source', source, '--plan', ...builder, zone);
  assert.match((await planned('us-east-1c')).stdout, /t3\.medium\)\n[\s\S]*^location +us-east-1c,/m);
  assert.match(
    (await planned('us-east-1e')).stderr,
    /"t3\.medium" — expected an instance type that us-east-1e offers/,
  );
  const recipes = { Bucket: BUCKET, Prefix: recipeArchiveKey(content.recipe.digest) };
  const { Contents = [] } = await cloud.clients.s3.send(new ListObjectsV2Command(recipes));
  assert.deepEqual(Contents, []);
});

test('an image that is already baked needs no quota for a builder', async (t) => {
  const { folder, run } = cloudUser(t);
  const source = await registerImage('another-source', {});
  const recipe = { name: 'baked', architecture: 'x86_64', instanceType: 't3.small' };
  writeFileSync(join(folder, 'recipe.yaml'), stringify(recipe));
  const plan = (...more: string[]) => run('image', 'bake', folder, '--source', source, '--plan', ...more);
  const { bake } = JSON.parse((await plan('--json')).stdout);
  await cloud.front.raiseQuotas({ vCpus: 1 });
  t.after(() => cloud.front.raiseQuotas({ vCpus: UNLIMITED_QUOTA }));
  assert.match((await plan()).stderr, /quota of vCPUs/);
  await registerImage('baked-before', { 'zonewright:bake': bake, [VERIFIED_TAG]: 'true' });
  assert.match((await plan()).stdout, /already verified: nothing to do/);
});

test("a source image name matches only this account's images, unless an owner is given", async (t) => {
  const { folder, run } = cloudUser(t);
  const { ec2 } = cloud.clients;
  const own = await registerImage('a-base-1', {});
  const found = await ec2.send(new DescribeImagesCommand({ ImageIds: [cloud.front.sourceImageId] }));
  const { Name: name = '', OwnerId: owner = '' } = found.Images?.[0] ?? {};
  writeFileSync(join(folder, 'recipe.yaml'), stringify({ name: 'tiny', instanceType: 't3.small' }));
  const bake = (source: string) => run('image', 'bake', folder, '--source', source, '--plan');
  assert.match(
    (await bake('a-base-*')).stdout,
    new RegExp(`^source +${own}: a-base-1, owned by account 123456789012`, 'm'),
  );
  const refused = await bake(name);
  assert.equal(refused.code, 2);
  assert.ok(
    refused.stderr.includes(`other accounts have images with this name: "${owner}/${name}"`),
    refused.stderr,
  );
  const named = await bake(`${owner}/${name}`);
  assert.match(
    named.stdout,
    new RegExp(`^source +${cloud.front.sourceImageId}: .*, owned by account ${owner}$`, 'm'),
  );
  const other = { name: 'tiny', architecture: 'arm64', instanceType: 't3.small' };
  writeFileSync(join(folder, 'recipe.yaml'), stringify(other));
  assert.match(
    (await bake('a-base-*')).stderr,
    /instanceType: "t3\.small" — expected an instance type for arm64/,
  );
});

test('invalid credentials and an unreachable AWS endpoint are reported', async (t) => {
  const wrong = await cloudUser(t, {}, 'not-the-secret').run('image', 'list');
  assert.equal(wrong.code, 2);
  assert.match(wrong.stderr, /^error: Cannot use the AWS credentials of context "cloud"/);
  const unreachable = await cloudUser(t, { endpoint: 'http://127.0.0.1:1' }).run('zone', 'list');
  assert.equal(unreachable.code, 2);
  assert.match(unreachable.stderr, /^error: Cannot reach "http:\/\/127\.0\.0\.1:1" \(context "cloud"\)/);
});

test('the latest record of each operation is found by operation id or workflow id', async () => {
  const record = (operation: string, outcome: string) => ({
    operation,
    workflowId: operation.slice(0, -9),
    type: 'CreateZone',
    input: { actor: 'alice', zone: 'zone03' },
    startedAt: '2030-01-01T00:00:00.000Z',
    endedAt: '2030-01-01T00:01:00.000Z',
    outcome,
    steps: [],
  });
  await put('operations/create-zone03.aaaaaaaa/1.json', record('create-zone03.aaaaaaaa', 'kept'));
  await new Promise((resolve) => setTimeout(resolve, 1_100)); // S3 timestamps have a resolution of one second.
  await put('operations/create-zone03.aaaaaaaa/2.json', record('create-zone03.aaaaaaaa', 'done'));
  await put('operations/create-zone03-b.bbbbbbbb/1.json', record('create-zone03-b.bbbbbbbb', 'aborted'));
  const all: OperationRecord[] = [];
  for await (const one of readOperationRecords(cloud.clients, BUCKET, {})) all.push(one);
  assert.deepEqual(
    new Map(all.map(({ workflowId, outcome }) => [workflowId, outcome])),
    new Map([
      ['create-zone03', 'done'],
      ['create-zone03-b', 'aborted'],
    ]),
  );
  for (const name of ['create-zone03', 'create-zone03.aaaaaaaa'])
    assert.equal((await findOperationRecord(cloud.clients, BUCKET, name))?.outcome, 'done');
  assert.equal(await findOperationRecord(cloud.clients, BUCKET, 'create-zone03.bbbbbbbb'), undefined);
});

test('following a bake log yields each line once, including an unterminated last line', async () => {
  const key = 'bakes/b9/i-0abc/log';
  const write = (text: string) =>
    cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key: key, Body: text }));
  await write('one\ntw');
  const ended = new AbortController();
  const lines: string[] = [];
  for await (const part of followBakeLog(cloud.clients, BUCKET, 'b9', ended.signal)) {
    lines.push(...part.lines.map((line) => `${part.source}: ${line}`));
    if (lines.length === 1) await write('one\ntwo\nthree');
    if (lines.length === 2) ended.abort();
  }
  assert.deepEqual(lines, ['i-0abc: one', 'i-0abc: two', 'i-0abc: three']);
});

test('an image that lacks an agent the zone needs is refused, by id and by digest', async (t) => {
  const { folder, run } = cloudUser(t);
  const digest = 'd'.repeat(64);
  const agents = Object.keys(AGENTS).filter((agent) => !(agent in { ...MONITORING_AGENTS, ...LOG_AGENTS }));
  const id = await registerImage('for-other-zones', {
    'zonewright:bake': 'b1',
    [RELEASE_TAG]: ZONEWRIGHT_VERSION,
    'zonewright:recipe-digest': digest,
    [VERIFIED_TAG]: 'b1',
    [AGENTS_TAG]: agents.join(' '),
  });
  for (const [path, value] of Object.entries({ id, digest })) {
    const plan = (monitoring: boolean) =>
      run(
        'zone',
        'plan',
        zoneFile(folder, (spec) => Object.assign(spec, { monitoring, image: { [path]: value } })),
      );
    const expected = new RegExp(
      `image\\.${path}: "${value}" — expected .*"node-exporter", .* do not need that agent`,
    );
    assert.match((await plan(true)).stderr, expected);
    const without = await plan(false);
    assert.equal(without.code, 0, without.stderr);
  }
});

/** Stores zone09 as a newly created zone, and returns helpers that plan updates to it. */
async function updatable(t: TestContext, imageId: string = cloud.front.sourceImageId) {
  const { folder, run } = cloudUser(t);
  const file = (changes: object) =>
    zoneFile(folder, (spec) => {
      const kubernetes = { ...spec['kubernetes'], version: '1.36.3' };
      Object.assign(spec, { zone: 9, image: { id: imageId }, kubernetes }, changes);
    });
  const world = activeZone((await readZoneSpec(file({}))).spec);
  const manifest = JSON.parse(JSON.stringify(world.manifest).replaceAll(IMAGE, imageId)) as ZoneManifest;
  await put(manifestKey('zone09'), manifest);
  /** Writes a recipe that has not been baked yet. */
  const unbaked = (more: object = {}) => {
    const source = { image: cloud.front.sourceImageId };
    writeFileSync(
      join(folder, 'recipe.yaml'),
      stringify({ name: 'tiny', instanceType: 't3.small', source, ...more }),
    );
    return { image: { recipe: '.' } };
  };
  const plan = (changes: object, ...options: string[]) =>
    run('zone', 'update', file(changes), '--plan', ...options);
  return { world, manifest, run, file, unbaked, plan };
}

test('an update is refused for unavailable instance types and quotas, even before its image is baked', async (t) => {
  const { unbaked, plan } = await updatable(t);
  const withWorkers = (instanceType: string, count = 2) =>
    plan({ ...unbaked(), workers: [{ instanceType, count }] });
  const { stdout } = await withWorkers('t3.medium');
  assert.match(stdout, /to be baked first[^]*^the image is baked by bake-/m);
  const columnOf = (word: string) =>
    stdout
      .split('\n')
      .find((line) => line.includes(word))
      ?.indexOf(word);
  assert.equal(columnOf(' ami-'), columnOf(' WAS') ?? assert.fail(stdout));
  assert.match((await withWorkers('t9.huge')).stderr, /"t9\.huge" — expected an instance type that/);
  assert.match(
    (await withWorkers('t4g.medium')).stderr,
    /"t4g\.medium" — expected an instance type for x86_64/,
  );
  assert.match((await withWorkers('m6i.32xlarge', 129)).stderr, /quota of /);
});

const imageWithKubernetes = (version: string) =>
  registerImage(`kubernetes-${version}`, { 'zonewright:kubernetes': version });

test("an image or recipe whose Kubernetes version differs from the zone file's is refused", async (t) => {
  const { run, file, unbaked, plan } = await updatable(t);
  const image = { id: await imageWithKubernetes('1.37') };
  const expected =
    'expected an image with Kubernetes 1.36, to match "kubernetes.version": this image has 1.37';
  const recipe = unbaked({
    test: { commands: [{ run: 'kubelet --version', expect: 'Kubernetes v1.37.1' }] },
  });
  for (const changes of [{ image }, recipe])
    for (const { code, stderr } of [
      await plan(changes),
      await run('zone', 'plan', file({ ...changes, zone: 10 })),
    ]) {
      assert.equal(code, 2);
      assert.ok(stderr.includes(expected), stderr);
    }
});

test('an update cannot skip a minor version, and after an aborted update no kubelet may be newer than the API server', async (t) => {
  const [ancient = '', old = '', id = ''] = await Promise.all(
    ['1.34', '1.35', '1.36'].map(imageWithKubernetes),
  );
  const far = await (await updatable(t, ancient)).plan({ image: { id } });
  assert.match(far.stderr, /expected Kubernetes 1\.34 to 1\.35, not 1\.36, since director-0 has 1\.34/);
  const { manifest, run, plan } = await updatable(t, old);
  await put(manifestKey('zone09'), { ...manifest, imageId: id });
  for (const command of [
    ['node', 'join', 'zone09', '--role', 'worker'],
    ['node', 'replace', 'zone09', 'worker-0'],
  ]) {
    const { stderr } = await run(...command, '--plan');
    assert.match(
      stderr,
      /1\.32 to 1\.35, not 1\.36, since director-0 has 1\.35: a kubelet must not be newer/,
    );
  }
  const finished = await plan({ image: { id } });
  assert.equal(finished.code, 0, finished.stderr);
});

/** Starts a DNS server that answers only for `domain`, and names itself as that domain's name server. */
async function startDnsServer(t: TestContext, domain: string) {
  const labels = domain.split('.').map((label) => String.fromCharCode(label.length) + label);
  const name = Buffer.from(`${labels.join('')}\0`);
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  t.after(() => socket.close());
  socket.on('message', (query, { port, address }) => {
    const isKnown = query.subarray(12, 12 + name.length).equals(name);
    const asked = query.subarray(0, query.indexOf(0, 12) + 5);
    const type = asked.at(-3) ?? 0;
    const data = type === 1 ? [127, 0, 0, 1] : [0xc0, 12];
    const record = isKnown ? [0xc0, 12, 0, type, 0, 1, 0, 0, 0, 60, 0, data.length, ...data] : [];
    const answer = Buffer.from([...asked, ...record]);
    answer.set([0x85, isKnown ? 0x80 : 0x83, 0, 1, 0, Number(isKnown), 0, 0, 0, 0], 2);
    socket.send(answer, port, address);
  });
  await once(socket, 'listening');
  const { port } = socket.address();
  return { resolvers: [`127.0.0.1:${port}`], port };
}

test('a zone is refused if its parent domain does not exist, and waits for delegation if it is hosted elsewhere', async (t) => {
  const { folder, env } = cloudUser(t);
  Object.assign(process.env, env);
  const file = zoneFile(folder, (spec) => Object.assign(spec, { zone: 10 }));
  const unused = () => assert.fail('not needed');
  const progress = (line) => assert.match(line, /^note: .*Kubernetes/);
  const planIn = async (served: string) => {
    const context = { ...loadContext(), dns: await startDnsServer(t, served) };
    return planOperation({ context, temporal: unused, tool: unused, progress }, 'CreateZone', { file });
  };
  for (const served of ['elsewhere.example', 'test'])
    await assert.rejects(
      planIn(served),
      /environment\.domain: "dev\.zonewright\.test" — expected a domain that has name servers/,
    );
  assert.match((await planIn('zonewright.test')).plan, /the DNS administrator of zonewright\.test/);
});

test('the plan of an update has quotas, costs and the services that are drained', async (t) => {
  const { world, manifest, plan } = await updatable(t);
  const { services } = withServices(world, servicesOf({ web: 'web:1' }));
  const { zone, createdAt } = manifest;
  await put(servicesRecordKey(zone), { ...emptyServicesRecord(zone, createdAt, createdAt), services });
  const larger = { workers: [{ instanceType: 'm6i.large', count: 2 }] };
  const { stdout, stderr } = await plan(larger);
  assert.match(stdout, /^quota usage with the new machines: vCPUs of .* \d+ of \d+/m, stderr);
  assert.match(stdout, /^services on drained machines: web$/m);
  const { costs, quotas, services: drained } = JSON.parse((await plan(larger, '--json')).stdout);
  assert.ok(costs.after.monthly > costs.before.monthly);
  assert.ok(quotas.length > 0);
  assert.deepEqual(drained, ['web']);
  const border = { ...manifest.spec.border, instanceType: 't3.medium' };
  assert.doesNotMatch((await plan({ border })).stdout, /drained|drains/);
  assert.match(
    (await plan({})).stdout,
    /its stored zone manifest matches the zone file.*"zonewright zone drift zone09"/,
  );
});

test('--svg draws the plans of a creation and of an update', async (t) => {
  const { run, file } = await updatable(t);
  const created = await run('zone', 'plan', file({ zone: 10 }), '--svg');
  assert.match(created.stdout, /<svg .*>director-0<.*\+ created/s, created.stderr);
  const updated = await run(
    'zone',
    'update',
    file({ workers: [{ instanceType: 't3.medium', count: 1 }] }),
    '--svg',
  );
  assert.match(updated.stdout, /<svg .*− deleted/s, updated.stderr);
});
