/** Tests the plans that users approve before a zone is upgraded or destroyed. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { DescribeImagesCommand, RegisterImageCommand, CreateTagsCommand } from '@aws-sdk/client-ec2';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { ChangeResourceRecordSetsCommand, CreateHostedZoneCommand } from '@aws-sdk/client-route-53';
import { ScheduleNotFoundError, type Client } from '@temporalio/client';
import { toRecordSet } from '../../activities/cloud/aws/record-sets.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { NO_INGRESSES } from '../../domain/discovery/ingress-table.ts';
import { INGRESS_SOURCES } from '../../domain/ingress/objects.ts';
import { previewOf } from '../../domain/ingress/preview.ts';
import { buildIngressTable } from '../../domain/ingress/routes.ts';
import type { IngressSettings } from '../../domain/machines/ingress.ts';
import { RELEASE_TAG } from '../../domain/image/tags.ts';
import { servicesRecordKey } from '../../domain/services/state/record.ts';
import type { ClusterResources } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { startRefusingResolver, startResettingServer } from './refusing-servers.ts';
import { drawPlan } from '../../clients/pictures/plan.ts';
import { PREVIOUS_RELEASE } from '../../domain/release.ts';
import { untilValue } from '../waiting.ts';

const bucket = 'plans-store';
const NOTHING: ClusterResources = { volumes: 0, loadBalancers: 0 };
const SOME: ClusterResources = { volumes: 3, loadBalancers: 2, kept: 'pv-1 of default/db' };

const OBJECTS = { count: 30, first: ['ConfigMap shop/prices', 'Secret shop/db'], kinds: {} };
const [dns, address] = await Promise.all([startRefusingResolver(), startResettingServer()]);

let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
});
after(() => cloud.stop());

const put = (Key: string, document: unknown) =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body: JSON.stringify(document) }));

/** Stores zone03 with the service `web`. Without a hosted zone id, the environment's DNS is hosted elsewhere. */
async function writeZone(changes: Partial<ZoneSpecInput> = {}, environmentHostedZoneId?: string) {
  const { manifest: made = assert.fail() } = activeZone(changes);
  const manifest = { ...made, facts: { ...zoneFacts(), environmentHostedZoneId } };
  const { zone, createdAt } = manifest;
  await put(manifestKey(zone), manifest);
  const services = { web: recordedService('web') };
  await put(servicesRecordKey(zone), {
    format: 1,
    zone,
    zoneCreatedAt: createdAt,
    updatedAt: createdAt,
    services,
  });
}

/** @param made the AWS resources that the cluster reports having created (default: Temporal is unreachable) */
function sourcesWith(
  made?: ClusterResources,
  hosts?: (settings?: IngressSettings) => object,
): RequestDependencies {
  const context = {
    name: 'cloud',
    temporal: { address, namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    dns,
  };
  const client = {
    options: {},
    withAbortSignal: (_: AbortSignal, call: () => unknown) => call(),
    workflow: {
      start: async (type: string, { args }) => ({
        result: async () =>
          type === 'ListIngressHosts'
            ? hosts?.(args[0].settings)
            : type === 'ListUserObjects'
              ? OBJECTS
              : made,
      }),
    },
    schedule: {
      list: () => [],
      getHandle: (id: string) => ({ describe: () => Promise.reject(new ScheduleNotFoundError('none', id)) }),
    },
    workflowService: { deleteWorkflowExecution: async () => undefined },
  } as unknown as Client;
  const temporal = () => (made ? Promise.resolve(client) : Promise.reject(new Error('connection refused')));
  return { context, temporal } as RequestDependencies;
}

const upgrade = (made = NOTHING, loseVolumes = false) =>
  planOperation(sourcesWith(made), 'UpgradeZone', {
    zone: 'zone03',
    image: cloud.front.sourceImageId,
    loseVolumes,
  });

test('an upgrade with --image copies the old zone under the first free number', async () => {
  await writeZone();
  const { input, plan } = await upgrade();
  assert.deepEqual(input.spec, {
    ...zoneSpec(),
    zone: input.spec.zone,
    image: { id: cloud.front.sourceImageId },
  });
  assert.notEqual(input.spec.zone, 3);
  assert.match(plan, /^Services: copied from zone03 as they run when the copy starts: web$/m);
  assert.match(plan, /^Backups: zone\d\d has no backup schedule, like zone03;/m);
  assert.match(plan, /^DNS: no record is moved: .* are hosted elsewhere, .* may point at zone03$/m);
});

test('an upgrade names the Kubernetes objects that it leaves behind, or carries over', async () => {
  await writeZone();
  const leaving = await upgrade();
  assert.match(
    leaving.plan,
    /^Kubernetes objects left behind: ConfigMap shop\/prices, Secret shop\/db and 28 more; --carry-objects/m,
  );
  assert.ok(!('carryObjects' in leaving.input));
  const carrying = await planOperation(sourcesWith(NOTHING), 'UpgradeZone', {
    zone: 'zone03',
    image: cloud.front.sourceImageId,
    carryObjects: true,
  });
  assert.match(
    carrying.plan,
    /^Kubernetes objects: restored into zone\d\d .* and 28 more\n[^]*contents of volumes/m,
  );
  assert.notEqual(carrying.hash, leaving.hash);
});

/** What a border answers if these namespaces have asked for these hosts, in this order. */
const hostsAskedFor = (hosts: Record<string, string>) => (settings?: IngressSettings) => {
  const paths = [{ pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  const ingresses = Object.entries(hosts).map(([namespace, host]) =>
    INGRESS_SOURCES.ingresses.schema.parse({
      metadata: { namespace, name: 'web' },
      spec: { rules: [{ host, http: { paths } }] },
    }),
  );
  const table = buildIngressTable({
    settings: { classes: [], sharedHosts: [], domains: [] },
    objects: { ingresses, ingressclasses: [], services: [], endpointslices: [], pods: [] },
    definitions: new Map(),
    current: NO_INGRESSES,
  });
  return previewOf(table, settings ? table : NO_INGRESSES);
};

test("an upgrade is refused if the new zone could give an Ingress's host to another namespace", async () => {
  await writeZone({ ingress: {} });
  const plan = (hosts?: Record<string, string>, carryObjects = false) =>
    planOperation(sourcesWith(NOTHING, hosts && hostsAskedFor(hosts)), 'UpgradeZone', {
      zone: 'zone03',
      image: cloud.front.sourceImageId,
      carryObjects,
    });
  await assert.rejects(
    plan({ a: 'shop.test', b: 'shop.test' }, true),
    /Ingress b\/web: host shop.test .* "a"/,
  );
  const below = { a: 'shop.apps.test', b: '*.apps.test' };
  assert.match((await plan(below)).plan, /shop.apps.test \(Ingress a\/web\) is below \*.apps.test/);
  assert.doesNotMatch((await plan(below, true)).plan, /is below/);
  assert.doesNotMatch((await plan({ a: 'shop.test', b: '*.apps.test' })).plan, /is below/);
  assert.match((await plan()).plan, /zone03 did not say whether two namespaces/);
});

test('an upgrade needs an image of this release, because the new zone starts services', async () => {
  await writeZone();
  const { ec2 } = cloud.clients;
  const source = await ec2.send(new DescribeImagesCommand({ ImageIds: [cloud.front.sourceImageId] }));
  const { BlockDeviceMappings, RootDeviceName } = source.Images[0];
  const { ImageId: image } = await ec2.send(
    new RegisterImageCommand({ Name: 'previous', RootDeviceName, BlockDeviceMappings }),
  );
  const Tags = [{ Key: RELEASE_TAG, Value: PREVIOUS_RELEASE }];
  await ec2.send(new CreateTagsCommand({ Resources: [image], Tags }));
  await untilValue(
    () => ec2.send(new DescribeImagesCommand({ ImageIds: [image] })),
    ({ Images }) => Images[0].State === 'available',
  );
  await assert.rejects(planOperation(sourcesWith(NOTHING), 'UpgradeZone', { zone: 'zone03', image }), {
    message: new RegExp(`${image} was baked by ${PREVIOUS_RELEASE}. Name a recipe`),
  });
});

test('upgrading a zone with a custom network.cidr needs --file', async () => {
  await writeZone({ network: { cidr: '10.20.0.0/20' } });
  await assert.rejects(upgrade(), {
    message: /cannot both have the range 10\.20\.0\.0\/20/,
    expectation: /--file .* a different network\.cidr/,
  });
});

test('an upgrade names the records that it does not move', async () => {
  const { route53 } = cloud.clients;
  const { HostedZone } = await route53.send(
    new CreateHostedZoneCommand({ Name: 'example.com', CallerReference: 'parent' }),
  );
  const HostedZoneId = HostedZone?.Id?.replace('/hostedzone/', '');
  const Changes = ['*', 'shop'].map((label) => ({
    Action: 'CREATE' as const,
    ResourceRecordSet: toRecordSet({
      name: `${label}.prod.example.com`,
      type: 'CNAME',
      ttlSeconds: 60,
      values: ['border.zone03.prod.example.com'],
    }),
  }));
  await route53.send(new ChangeResourceRecordSetsCommand({ HostedZoneId, ChangeBatch: { Changes } }));
  await writeZone({}, HostedZoneId);
  const { plan } = await upgrade();
  assert.match(plan, /^DNS: \*\.prod\.example\.com will point at zone\d\d instead of zone03$/m);
  assert.match(
    plan,
    /^DNS names that you must move yourself: shop\.prod\.example\.com; point them at border\.zone\d\d\.prod/m,
  );
});

test('an upgrade plan lists abandoned volumes and the impact of destroying the old zone, and has a diagram', async () => {
  await writeZone();
  await assert.rejects(upgrade(SOME), { type: 'Conflict' });
  const { plan, drawing } = await upgrade(SOME, true);
  assert.match(plan, /^Volumes: abandoned because of --lose-volumes: pv-1 of default\/db$/m);
  assert.match(plan, /^closes TCP .* of border\.zone03\.prod\.example\.com$/m);
  assert.match(plan, /^cannot be undone: its machines/m);
  assert.match(drawPlan(drawing.spec, drawing.machines), /<svg/);
});

test('a destroy plan lists the stopped services, and which cluster-created resources are deleted or kept', async () => {
  await writeZone();
  const { plan } = await planOperation(sourcesWith(SOME), 'DestroyZone', { zone: 'zone03' });
  assert.match(plan, /^stops services: web$/m);
  assert.match(
    plan,
    /^deletes the 2 load balancers .*\n.* 3 volumes; only those declared recreatable are deleted$/m,
  );
  assert.match(plan, /^leaves volumes in the account: pv-1 of default\/db$/m);
});

test('a destroy plan says what is unknown if the zone and DNS do not respond', async () => {
  await writeZone();
  const { plan } = await planOperation(sourcesWith(), 'DestroyZone', { zone: 'zone03' });
  assert.match(plan, /^deletes schedules: all that the zone has;/m);
  assert.match(plan, /^the cluster's load balancers and volumes are unknown/m);
  assert.match(plan, /hosted elsewhere, and DNS does not respond, so any of them may point at zone03$/m);
});
