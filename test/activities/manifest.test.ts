import assert from 'node:assert/strict';
import { test } from 'node:test';
import { manifestMutations } from '../../activities/zone/zone-manifest-mutations.ts';
import { readManifestOrThrow } from '../../activities/cloud/store/zone-manifests.ts';
import { putObject } from '../../activities/cloud/store/objects.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { activeZone, withWorkers } from '../workflows/decisions/zones.ts';
import { startCloud } from './emulator.ts';
import { inActivity, SETTINGS } from './run-handler.ts';

const { signal } = new AbortController();

test('reads and updates a manifest larger than one megabyte', async (t) => {
  const cloud = await startCloud();
  t.after(() => cloud.stop());
  const name = { bucket: await cloud.bucket('store'), key: manifestKey('zone03') };
  const { manifest: first = assert.fail() } = activeZone(withWorkers(200));
  const text = JSON.stringify({ ...first, operation: 'ours' });
  assert.ok(text.length > 2 ** 20);
  await putObject(cloud.clients.s3, name, text, undefined, { signal });
  const change = { ...name, operation: 'ours', at: first.createdAt, steps: ['machines/worker-7/instance'] };
  await inActivity(() => manifestMutations(cloud.clients, SETTINGS)['manifest.forget'](change));
  const { manifest } = await readManifestOrThrow(cloud.clients.s3, name, signal);
  assert.equal(first.made.length - manifest.made.length, 1);
});
