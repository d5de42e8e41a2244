/** What those who approve the end of a zone are told. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { ChangeResourceRecordSetsCommand, CreateHostedZoneCommand } from '@aws-sdk/client-route-53';
import type { Client } from '@temporalio/client';
import { toRecordSet } from '../../activities/cloud/aws/record-sets.ts';
import { prepareDestroyZone } from '../../clients/requests/destroy-zone.ts';
import type { RequestDependencies } from '../../clients/requests/sources.ts';
import { prepareUpgradeZone } from '../../clients/requests/upgrade-zone.ts';
import { servicesRecordKey } from '../../domain/services/state/record.ts';
import type { ClusterResources } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import type { ZoneSpecInput } from '../../domain/zone/spec/spec.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../decisions/zones.ts';
import { recordedService } from '../domain/recorded-service.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-front.ts';

const bucket = 'plans-store';
const NOTHING: ClusterResources = { volumes: 0, loadBalancers: 0 };
const SOME: ClusterResources = { volumes: 3, loadBalancers: 2, kept: 'pv-1 of default/db' };

let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
});
after(() => cloud.stop());

const put = (Key: string, document: unknown) =>
  cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body: JSON.stringify(document) }));

/** Writes zone03 with the service `web`; without a hosted zone the names of its environment are kept elsewhere. */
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

/** @param made what the zone says that its cluster has made; without it Temporal is not reached */
function sourcesWith(made?: ClusterResources): RequestDependencies {
  const context = {
    name: 'cloud',
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    // Where nobody answers.
    dns: { resolvers: ['127.0.0.1:1'] },
  };
  const client = {
    options: {},
    withAbortSignal: (_: AbortSignal, call: () => unknown) => call(),
    workflow: { start: async () => ({ result: async () => made }) },
    workflowService: { deleteWorkflowExecution: async () => undefined },
  } as unknown as Client;
  const temporal = () => (made ? Promise.resolve(client) : Promise.reject(new Error('nobody listens')));
  return { context, temporal } as RequestDependencies;
}

const upgrade = (made = NOTHING, loseVolumes = false) =>
  prepareUpgradeZone(sourcesWith(made), 'zone03', { image: cloud.front.sourceImageId, loseVolumes });

test('an upgrade by an image makes a zone like the old one under the first free number', async () => {
  await writeZone();
  const { input, plan } = await upgrade();
  assert.deepEqual(input.spec, {
    ...zoneSpec(),
    zone: input.spec.zone,
    image: { id: cloud.front.sourceImageId },
  });
  assert.notEqual(input.spec.zone, 3);
  assert.match(plan, /^Services: as they run in zone03 then: web$/m);
  assert.match(plan, /^Names: none is moved: .* are kept elsewhere, .* may lead to zone03$/m);
});

test('a zone with a range of its own needs a file', async () => {
  await writeZone({ network: { cidr: '10.20.0.0/20' } });
  await assert.rejects(upgrade(), {
    message: /cannot both have the range 10\.20\.0\.0\/20/,
    expectation: /--file .* another network\.cidr/,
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
  assert.match(plan, /^Names: \*\.prod\.example\.com lead to zone\d\d, no longer to zone03$/m);
  assert.match(plan, /^Not moved: shop\.prod\.example\.com; lead them to border\.zone\d\d\.prod/m);
});

test('an upgrade says which volumes are given up and what ends with the old zone, and has a picture', async () => {
  await writeZone();
  await assert.rejects(upgrade(SOME), { type: 'Conflict' });
  const { plan, picture } = await upgrade(SOME, true);
  assert.match(plan, /^Volumes: given up by --lose-volumes: pv-1 of default\/db$/m);
  assert.match(plan, /^closes TCP .* of border\.zone03\.prod\.example\.com$/m);
  assert.match(plan, /^cannot be undone: its machines/m);
  assert.match(picture?.() ?? '', /<svg/);
});

test('a destruction says what it stops, and what it deletes and leaves of all that the cluster has made', async () => {
  await writeZone();
  const { plan } = await prepareDestroyZone(sourcesWith(SOME), 'zone03');
  assert.match(plan, /^stops services: web$/m);
  assert.match(plan, /^deletes the 2 load balancers .*\n.* 3 volumes that are declared recreatable$/m);
  assert.match(plan, /^leaves volumes in the account: pv-1 of default\/db$/m);
});

test('where nobody answers, a destruction has a plan that says what is not known', async () => {
  await writeZone();
  const { plan } = await prepareDestroyZone(sourcesWith(), 'zone03');
  assert.match(plan, /^nobody says which load balancers and volumes its cluster has made/m);
  assert.match(plan, /kept elsewhere, and DNS does not answer, so any of them may lead to zone03$/m);
});
