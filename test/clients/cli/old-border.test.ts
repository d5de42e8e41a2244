/** Tests what commands and directly started workflows refuse or show for zones whose machines are of earlier releases. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test, type TestContext } from 'node:test';
import { CreateTagsCommand, DescribeImagesCommand, RegisterImageCommand } from '@aws-sdk/client-ec2';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import type { ActivityFailure } from '@temporalio/client';
import { MockActivityEnvironment } from '@temporalio/testing';
import { Worker } from '@temporalio/worker';
import { stringify } from 'yaml';
import {
  planMutations,
  createCompatibilityChecks,
  createPlannerDependencies,
} from '../../../activities/operation/plan-mutations.ts';
import { planStore } from '../../../activities/cloud/store/plans.ts';
import { servicesRecordQueries } from '../../../activities/service/record-queries.ts';
import { createSelfSignedCa } from '../../../activities/pki/authority.ts';
import { findZoneImage } from '../../../planning/images/source-image.ts';
import type { Documents } from '../../../clients/terminal/documents.ts';
import { readZoneSpec } from '../../../planning/zones/read-spec.ts';
import { authorityProfile } from '../../../domain/pki/authorities.ts';
import { TASK_QUEUES, zoneQueue } from '../../../domain/queues.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { workflowWorkerActivities } from '../../../workers/workflow-activities.ts';
import { startCloud, type Cloud } from '../../activities/emulator.ts';
import { inActivity } from '../../activities/run-handler.ts';
import { ADMIN, REGION } from '../../sandbox/aws-proxy-fixture.ts';
import { issueProxyCertificate } from '../../workers/zone-proxy-certificate.ts';
import { realServer } from '../../workflows/toy-runtime.ts';
import { createTestUser } from './cli.ts';
import { runWithEnv } from './in-process.ts';
import { PREVIOUS_RELEASE } from '../../../domain/release.ts';

const ROOT = join(import.meta.dirname, '../../..');
const BUCKET = 'zonewright-dev';
/** zone03 is of the previous release, and zone05 is too old. */
const MIGRATE = new RegExp(
  `border-0 runs zonewright ${PREVIOUS_RELEASE}, so zone03 can only be backed up, scaled and repaired. Run "zonewright migrate zone03"`,
);
const TOO_OLD =
  /supports only machines and images of .* zone05 has border-0 \(0\.1\.0\).* Run "zonewright migrate zone05"/;

const sample = (path: string, release = '0.1.0'): string =>
  readFileSync(join(ROOT, 'test/fixtures/releases', release, path), 'utf8');

let cloud: Cloud;
let imageId: string;
let temporal: Awaited<ReturnType<typeof realServer>>;
let workers: Worker[];
let running: Promise<unknown>;

before(async () => {
  [cloud, temporal] = await Promise.all([startCloud(), realServer()]);
  await cloud.bucket(BUCKET);
  await storeZone('zone03', PREVIOUS_RELEASE);
  imageId = await storeZone('zone05', '0.1.0');
  const unused = () => Promise.reject(new Error('not part of this test'));
  const common = { connection: temporal.nativeConnection };
  const bundle = await workflowBundle();
  workers = await Promise.all([
    Worker.create({
      ...common,
      taskQueue: TASK_QUEUES.workflows,
      workflowBundle: bundle,
      ...workflowWorkerActivities(),
    }),
    Worker.create({
      ...common,
      taskQueue: zoneQueue('zone03'),
      activities: { 'etcd.snapshot': unused },
    }),
  ]);
  running = Promise.all(workers.map((worker) => worker.run()));
});
after(async () => {
  for (const worker of workers) worker.shutdown();
  await running;
  await Promise.all([cloud.stop(), temporal.teardown()]);
});

/** Stores a release's sample zone under another name. Returns the id of its image. */
async function storeZone(zone: string, release: string): Promise<string> {
  const id = await registerImage(release);
  for (const name of ['manifest.json', 'services.json']) {
    const text = sample(`stored/store/zones/zone03/${name}`, release);
    const Body = text.replaceAll(/ami-[0-9a-f]+/g, id).replaceAll('zone03', zone);
    await cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key: `zones/${zone}/${name}`, Body }));
  }
  return id;
}

async function registerImage(release: string): Promise<string> {
  const { ec2 } = cloud.clients;
  const source = await ec2.send(new DescribeImagesCommand({ ImageIds: [cloud.front.sourceImageId] }));
  const SnapshotId = source.Images?.[0]?.BlockDeviceMappings?.[0]?.Ebs?.SnapshotId;
  const BlockDeviceMappings = [{ DeviceName: '/dev/xvda', Ebs: { SnapshotId } }];
  const { ImageId = '' } = await ec2.send(
    new RegisterImageCommand({ Name: `of-${release}`, RootDeviceName: '/dev/xvda', BlockDeviceMappings }),
  );
  const tags = JSON.parse(sample('stored/image-tags.json', release)) as Record<string, string>;
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await ec2.send(new CreateTagsCommand({ Resources: [ImageId], Tags }));
  return ImageId;
}

function run(t: TestContext, ...args: string[]) {
  const { env } = createTestUser(t);
  const contexts = join(env['ZONEWRIGHT_HOME'] ?? '', 'contexts');
  mkdirSync(contexts, { recursive: true });
  const context = {
    temporal: { address: temporal.address, namespace: 'default' },
    aws: { region: REGION, endpoint: cloud.front.url },
    store: { bucket: BUCKET },
    environment: { name: 'dev', domain: 'dev.zonewright.test' },
  };
  writeFileSync(join(contexts, 'cloud.yaml'), stringify(context));
  const credentials = { AWS_ACCESS_KEY_ID: ADMIN.accessKeyId, AWS_SECRET_ACCESS_KEY: ADMIN.secretAccessKey };
  return runWithEnv({ ...env, ...credentials, ZONEWRIGHT_CONTEXT: 'cloud' }, ...args);
}

const CHANGES = [
  'node label ZONE worker-1 team=a',
  'service restart ZONE web',
  'service rm ZONE web',
  'pki rotate ZONE etcd-ca',
  'zone upgrade ZONE',
];
const REPAIRS = [
  'etcd restore ZONE latest',
  'etcd disarm ZONE',
  'node join ZONE',
  'node remove ZONE worker-1',
];
const runIn = (t: TestContext, zone: string, command: string, flag: string) =>
  run(t, ...command.replace('ZONE', zone).split(' '), flag);

for (const command of CHANGES)
  test(`"${command}" is refused under a border of the previous release`, async (t) => {
    const { code, stderr } = await runIn(t, 'zone03', command, '--yes');
    assert.match(stderr, MIGRATE);
    assert.equal(code, 3);
  });

for (const command of [...CHANGES, ...REPAIRS])
  test(`"${command}" is refused in a zone that is too old`, async (t) => {
    const { code, stderr } = await runIn(t, 'zone05', command, '--yes');
    assert.match(stderr, TOO_OLD);
    assert.equal(code, 3);
  });

test('"pki rotate" is refused for arguments that name nothing or too much', async (t) => {
  for (const args of [[], ['all', '--resume']]) {
    const { code, stderr } = await run(t, 'pki', 'rotate', 'zone03', ...args, '--yes');
    assert.match(`${code} ${stderr}`, /^2 .*or --resume/s);
  }
});

test('zone show and zone health name the releases and the fix', async (t) => {
  const { stdout } = await run(t, 'zone', 'show', 'zone05');
  assert.match(stdout, new RegExp(`^border-0 +0\\.1\\.0 +${imageId} +not recorded$`, 'm'));
  assert.match(stdout, /^worker-0, worker-1 +0\.1\.0 /m);
  assert.match(stdout, TOO_OLD);
  assert.match((await run(t, 'zone', 'show', 'zone03')).stdout, MIGRATE);
  const health = await run(t, 'zone', 'health', 'zone03');
  assert.match(health.stderr, new RegExp(`not responding; border-0 runs zonewright ${PREVIOUS_RELEASE}`));
  assert.equal(health.code, 1);
});

test('zone health lists the releases along with the layers if the border responds', async (t) => {
  const border = await Worker.create({
    connection: temporal.nativeConnection,
    taskQueue: zoneQueue('zone05'),
    activities: {
      'cluster.watch': async () => ({ layers: [{ layer: 'etcd', state: 'healthy', problems: [] }] }),
    },
  });
  await border.runUntil(async () => {
    assert.match((await run(t, 'zone', 'health', 'zone05')).stdout, TOO_OLD);
    const { releases } = JSON.parse(
      (await run(t, 'zone', 'health', 'zone05', '--json')).stdout,
    ) as Documents['health/1'];
    assert.deepEqual(
      releases?.map(({ release }) => release),
      ['0.1.0', '0.1.0', '0.1.0', '0.1.0'],
    );
  });
});

test('an expired certificate of an old machine makes zone show and zone health unhealthy', async (t) => {
  const key = 'machines/AROARZPUZDIKPVQZND2TV:i-c78116762f604f292/certificates.json';
  const document = JSON.parse(sample(`stored/store/${key.replace(':', '%3A')}`)) as {
    certificates: Record<string, string>;
  };
  const authority = await createSelfSignedCa(authorityProfile('kubernetes', 'example.test'), 1);
  document.certificates = { operator: issueProxyCertificate(authority, -1).cert };
  const manifest = sample('stored/store/zones/zone03/manifest.json').replaceAll('zone03', 'zone06');
  for (const [Key, Body] of [
    [key, JSON.stringify(document)],
    ['zones/zone06/manifest.json', manifest],
    ['zones/zone07/manifest.json', manifest.replaceAll('zone06', 'zone07')],
  ])
    await cloud.clients.s3.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body }));
  const expired = /machine certificate operator of border-0 expired on /;
  assert.match(
    (await run(t, 'zone', 'show', 'zone07')).stdout,
    new RegExp(`^problems:\n  ${expired.source}`, 'm'),
  );
  assert.match((await run(t, 'zone', 'health', 'zone07')).stderr, expired);
  const border = await Worker.create({
    connection: temporal.nativeConnection,
    taskQueue: zoneQueue('zone06'),
    activities: {
      'cluster.watch': async () => ({ layers: [{ layer: 'etcd', state: 'healthy', problems: [] }] }),
    },
  });
  const { code, stdout } = await border.runUntil(run(t, 'zone', 'health', 'zone06'));
  assert.match(stdout, /^machine +operator of border-0 +[\d-]{10} +expired$/m);
  assert.equal(code, 1);
});

test('an activity that the border lacks fails without a retry, and names the fix', async () => {
  const options = { taskQueue: TASK_QUEUES.workflows, workflowId: 'lacks', args: [{ zone: 'zone03' }] };
  await assert.rejects(temporal.client.workflow.execute('LookAtClusterMade', options), (error: Error) => {
    assert.match(reasonOf(error), /lacks the activity "cluster\.made"\. Run "zonewright migrate/);
    assert.equal((error.cause as ActivityFailure).retryState, 'NON_RETRYABLE_FAILURE');
    return true;
  });
});

test('a workflow that is started directly is refused by its first activities', async () => {
  const { clients } = cloud;
  const mutations = planMutations(
    planStore(clients.s3, BUCKET),
    createPlannerDependencies(clients, BUCKET),
    createCompatibilityChecks(clients, BUCKET),
  );
  const input = { zone: 'zone05', backup: 'any' } as never;
  const restore = () =>
    mutations['plan.make']({ operation: 'restore.1', type: 'EtcdRestore', input, part: [] });
  await assert.rejects(inActivity(restore), { type: 'Conflict', message: TOO_OLD });
  const roll = new MockActivityEnvironment({ workflowType: 'RollingServiceUpdate' });
  const first = () =>
    servicesRecordQueries(clients)['services.ground']({ bucket: BUCKET, zone: 'zone03', services: [] });
  await assert.rejects(roll.run(first), { type: 'Conflict', message: MIGRATE });
});

test('an image that is too old is refused for a new zone, by the client and by the planning activity', async () => {
  const { clients } = cloud;
  const expected = /baked by 0\.1\.0\. Name a recipe instead/;
  const { spec } = await readZoneSpec(join(ROOT, 'examples/zone.yaml'));
  const found = await findZoneImage(clients, imageId, spec);
  assert.match('expected' in found ? found.expected : found.id, expected);
  const mutations = planMutations(
    planStore(clients.s3, BUCKET),
    createPlannerDependencies(clients, BUCKET),
    createCompatibilityChecks(clients, BUCKET),
  );
  const { facts } = JSON.parse(sample('stored/store/zones/zone03/manifest.json')) as { facts: object };
  const input = { zone: 'zone04', spec: { ...spec, zone: 4 }, facts: { ...facts, imageId } } as never;
  const create = () => mutations['plan.make']({ operation: 'create.1', type: 'CreateZone', input, part: [] });
  await assert.rejects(inActivity(create), { type: 'InvalidInput', message: expected });
});
