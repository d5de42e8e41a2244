/** What the plans of a new zone and of an update do with `network.egress` and `network.routes`. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, test } from 'node:test';
import { CreateTagsCommand, CreateTransitGatewayCommand } from '@aws-sdk/client-ec2';
import { writeObjectText } from '../../connections/zone-store.ts';
import { BAKE_TAG, HARDENING_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import type { ZoneFacts } from '../../domain/zone/layout/facts.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { prepareCreateZoneFromSpec } from '../../planning/requests/create-zone.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';

const bucket = 'outside-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-outside-'));
const egress = [{ cidr: '172.20.0.0/16', port: 5432 }];
let cloud: Cloud;
let sources: RequestDependencies;
let transitGateway: string;

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const { ec2 } = cloud.clients;
  const tags = { [BAKE_TAG]: 'id', [RELEASE_TAG]: ZONEWRIGHT_VERSION, [HARDENING_TAG]: 'true' };
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await ec2.send(new CreateTagsCommand({ Resources: [cloud.front.sourceImageId], Tags }));
  const { TransitGateway } = await ec2.send(new CreateTransitGatewayCommand({}));
  transitGateway = TransitGateway?.TransitGatewayId ?? assert.fail();
  const context = {
    name: 'cloud',
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    // No name server listens here.
    dns: { resolvers: ['127.0.0.1:1'] },
  };
  const temporal = () => Promise.reject(new Error('no Temporal server'));
  sources = { context, temporal } as unknown as RequestDependencies;
});
beforeEach(() => cloud.front.raiseQuotas({ routes: 50 }));
after(async () => {
  rmSync(folder, { recursive: true });
  await cloud.stop();
});

const routesTo = (...networks: number[]) =>
  networks.map((n) => ({ cidr: `172.${n}.0.0/16`, transitGateway }));

/** A zone with one worker node. */
const specWith = (network: object, zone = 3): ZoneSpec =>
  zoneSpec({
    zone,
    network,
    image: { id: cloud.front.sourceImageId },
    workers: [{ instanceType: 't3.medium', count: 1 }],
  });

async function store(spec: ZoneSpec, facts: Partial<ZoneFacts> = {}): Promise<ZoneManifest> {
  const { manifest = assert.fail() } = activeZone(spec, { ...facts, imageId: cloud.front.sourceImageId });
  await writeObjectText(cloud.clients, bucket, manifestKey(manifest.zone), JSON.stringify(manifest));
  return manifest;
}

function update(spec: ZoneSpec) {
  const file = join(folder, 'zone.yaml');
  writeFileSync(file, JSON.stringify(spec));
  return planOperation(sources, 'UpdateZone', { file });
}

const create = (spec: ZoneSpec, predecessor?: ZoneManifest) =>
  prepareCreateZoneFromSpec(sources, { spec }, 'zone.yaml', predecessor);

test('an update keeps the keys that a zone has inherited, until the file sets them to []', async () => {
  const routes = routesTo(20);
  const { input } = await create(specWith({}, 4), await store(specWith({ egress, routes })));
  await store(input.spec, input.facts);
  const kept = await update(specWith({}, 4));
  assert.match(kept.plan, /needs no changes/);
  assert.match(kept.plan, /"network.egress" is kept.*set it to \[\].*\n.*"network.routes" is kept/);
  const dropped = await update(specWith({ routes: [] }, 4));
  assert.deepEqual([dropped.input.spec.network.egress, dropped.input.spec.network.routes], [egress, []]);
  assert.match(dropped.plan, /− route to 172.20.0.0\/16/);
});

test('an update removes a key that the user has deleted from the file', async () => {
  await store(specWith({ egress, routes: routesTo(20) }));
  const { input, plan } = await update(specWith({}));
  assert.deepEqual([input.spec.network.egress, input.spec.network.routes], [undefined, undefined]);
  assert.match(plan, /− route to 172.20.0.0\/16/);
});

test('the route quota of a new zone counts its routes to other networks', async () => {
  // The default route, the S3 endpoint, one worker node and two other networks.
  await cloud.front.raiseQuotas({ routes: 5 });
  assert.match((await create(specWith({ routes: routesTo(20, 21) }, 5))).plan, /route table 5 of 5/);
  await assert.rejects(create(specWith({ routes: routesTo(20, 21, 22) }, 5)), /route table.*at least 6/s);
});

test('an update and a join are refused if the route tables are full, but a route can be exchanged', async () => {
  await cloud.front.raiseQuotas({ routes: 5 });
  await store(specWith({ routes: routesTo(20, 21) }));
  await assert.rejects(update(specWith({ routes: routesTo(20, 21, 22) })), /route table.*at least 6/s);
  await assert.rejects(planOperation(sources, 'NodeJoin', { zone: 'zone03' }), /route table.*at least 6/s);
  assert.match((await update(specWith({ routes: routesTo(20, 22) }))).plan, /route table 5 of 5/);
});
