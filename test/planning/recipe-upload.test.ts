/** A bake of a recipe that another client has uploaded, whose build of Node compresses to other bytes. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtempDisposableSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { gunzipSync, gzipSync } from 'node:zlib';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { recipeArchiveKey } from '../../domain/image/archive.ts';
import { prepareBakeRequest, uploadBakeRecipe } from '../../planning/images/request-bake.ts';
import { startCloud } from '../activities/emulator.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';

const bucket = 'recipe-store';
const home = mkdtempDisposableSync(join(tmpdir(), 'zonewright-upload-'));
let cloud;
let context;

before(async () => {
  cloud = await startCloud();
  await cloud.bucket(bucket);
  context = {
    name: 'cloud',
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
});
after(async () => {
  await cloud.stop();
  home.remove();
});

function prepare(name: string) {
  const folder = join(home.path, name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'recipe.yaml'), JSON.stringify({ name, instanceType: 't3.small' }));
  const options = { folder, resolveTool: async () => '', defaultSource: cloud.front.sourceImageId };
  return prepareBakeRequest(context, options);
}

async function store({ packed }, Body: Buffer, sha256 = hash('sha256', Body)): Promise<string> {
  const object = { Bucket: bucket, Key: recipeArchiveKey(packed.digest), Body, Metadata: { sha256 } };
  await cloud.clients.s3.send(new PutObjectCommand(object));
  return sha256;
}

const recompressed = ({ packed }): Buffer =>
  gzipSync(gunzipSync(readFileSync(packed.archivePath)), { level: 0 });

test('the builder gets the checksum of the stored archive, which has the same files', async () => {
  const first = await prepare('same');
  const stored = await store(first, recompressed(first));
  assert.notEqual(stored, first.packed.archiveSha256);
  const second = await prepare('same');
  assert.equal(second.input.content.recipe.archiveSha256, stored);
  assert.equal(second.workflowId, first.workflowId);
  await uploadBakeRecipe(context, second);
  await assert.rejects(uploadBakeRecipe(context, first), /since the plan was made; run the command again/);
});

for (const { name, archiveOf = recompressed, sha256 } of [
  { name: 'other-files', archiveOf: () => gzipSync('other files') },
  { name: 'no-gzip', archiveOf: () => Buffer.from('no gzip') },
  { name: 'wrong-checksum', sha256: 'ab'.repeat(32) },
  { name: 'no-checksum', sha256: '' },
])
  test(`a stored archive is refused: ${name}`, async () => {
    const first = await prepare(name);
    await store(first, archiveOf(first), sha256);
    await assert.rejects(uploadBakeRecipe(context, await prepare(name)), /holds a different archive/);
  });
