/** The preflight check that a new zone's manifest can be written. */
import { DeleteObjectCommand, HeadObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { createActivities } from '../../activities/index.ts';
import { manifestKey, newManifest } from '../../domain/zone/state/zone-manifest.ts';
import { planZone } from '../../domain/plans/zone/create.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { zoneFacts, zoneSpec } from '../domain/zone-fixtures.ts';
import { startCloud, type Cloud } from './emulator.ts';
import { inActivity, SETTINGS } from './run-handler.ts';

let cloud: Cloud;
before(async () => {
  cloud = await startCloud();
});
after(() => cloud.stop());

test('checks whether the manifest is writable without writing it', async () => {
  const { s3 } = cloud.clients;
  const bucket = await cloud.bucket('writable');
  const Bucket = bucket;
  const Key = manifestKey('zone03');
  const settings = { ...SETTINGS, bucket, requestTimeoutMs: 20_000 };
  const activities = createActivities(cloud.clients, settings);
  const checkWritable = () => inActivity(() => activities['manifest.writable']({ bucket, key: Key }));
  await checkWritable();
  await assert.rejects(s3.send(new HeadObjectCommand({ Bucket, Key })), { name: 'NotFound' });

  const spec = zoneSpec();
  const facts = zoneFacts();
  const manifest = newManifest(planZone(spec, facts, nodeUserData), spec, new Date().toISOString(), facts);
  const put = (state: string) =>
    s3.send(new PutObjectCommand({ Bucket, Key, Body: JSON.stringify({ ...manifest, state }) }));
  await put('active');
  await assert.rejects(checkWritable(), { type: 'Conflict', message: /it already exists \(state: active\)/ });
  const { ETag } = await put('destroyed');
  await checkWritable();
  assert.equal((await s3.send(new HeadObjectCommand({ Bucket, Key }))).ETag, ETag);

  await s3.send(new DeleteObjectCommand({ Bucket, Key }));
  const denied = { kind: 'error', code: 'AccessDenied', status: 403 } as const;
  await cloud.front.fault({ match: { service: 's3', action: 'PutObject' }, effect: denied });
  await assert.rejects(checkWritable(), { type: 'CloudRefused' });
  await cloud.front.clearFaults();
});
