/** When the CLI turns on the encryption of Secrets, and which images it refuses for that. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateTagsCommand } from '@aws-sdk/client-ec2';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { prepareCreateZoneFromSpec } from '../../planning/requests/create-zone.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { BAKE_TAG, ENCRYPTION_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import { withEncryptSecrets } from '../../domain/plans/zone/encrypt-secrets.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { startCloud, type Cloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { zoneSpec } from '../domain/zone-fixtures.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';

const bucket = 'encryption-store';
const folder = mkdtempSync(join(tmpdir(), 'zonewright-encryption-'));
let cloud: Cloud;
let sources: RequestDependencies;
before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  const context = {
    name: 'cloud',
    temporal: { address: '127.0.0.1:1', namespace: 'dev' },
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
    // No name server listens here.
    dns: { resolvers: ['127.0.0.1:1'] },
  };
  sources = { context } as RequestDependencies;
});
after(async () => {
  rmSync(folder, { recursive: true });
  await cloud.stop();
});

async function tagImage(encrypts: boolean): Promise<void> {
  const tags = { [BAKE_TAG]: 'id', [RELEASE_TAG]: ZONEWRIGHT_VERSION, [ENCRYPTION_TAG]: String(encrypts) };
  const Tags = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
  await cloud.clients.ec2.send(new CreateTagsCommand({ Resources: [cloud.front.sourceImageId], Tags }));
}

const specWith = (encryptSecrets: boolean | undefined, zone: number) =>
  withEncryptSecrets(zoneSpec({ zone, image: { id: cloud.front.sourceImageId } }), encryptSecrets);

const create = (encryptSecrets?: boolean) =>
  prepareCreateZoneFromSpec(sources, { spec: specWith(encryptSecrets, 4) }, 'zone.yaml');

/** Plans an update of a zone whose machines run the tagged image. */
async function update(stored: boolean | undefined, wanted?: boolean) {
  const { manifest = assert.fail() } = activeZone(specWith(stored, 3));
  const Body = JSON.stringify(manifest).replaceAll(manifest.imageId, cloud.front.sourceImageId);
  await cloud.clients.s3.send(new PutObjectCommand({ Bucket: bucket, Key: manifestKey('zone03'), Body }));
  const file = join(folder, 'zone.yaml');
  writeFileSync(file, JSON.stringify(specWith(wanted, 3)));
  return planOperation(sources, 'UpdateZone', { file });
}

test('a new zone encrypts its Secrets unless the zone file says otherwise', async () => {
  await tagImage(true);
  assert.equal((await create()).input.spec.kubernetes.encryptSecrets, true);
  assert.equal((await create(false)).input.spec.kubernetes.encryptSecrets, false);
});

test('with an image that lacks support, the plan warns, and asking for encryption is refused', async () => {
  await tagImage(false);
  const { input, plan } = await create();
  assert.equal(input.spec.kubernetes.encryptSecrets, undefined);
  assert.match(plan, /^note: Secrets will not be encrypted at rest/m);
  const remedy = /an image that supports "kubernetes.encryptSecrets".*zone update FILE --image/s;
  await assert.rejects(create(true), remedy);
  await assert.rejects(update(undefined, true), remedy);
});

test('an unchanged zone file starts no update, and an unencrypted zone is told how to turn it on', async () => {
  await tagImage(true);
  const plain = await update(undefined);
  const encrypted = await update(true);
  assert.ok(plain.already && encrypted.already);
  assert.match(plain.plan, /set "kubernetes.encryptSecrets: true"/);
  assert.doesNotMatch(encrypted.plan, /note:/);
  assert.match((await update(undefined, true)).plan, /still hold unencrypted Secrets/);
});
