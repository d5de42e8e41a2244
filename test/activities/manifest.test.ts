import assert from 'node:assert/strict';
import { test } from 'node:test';
import { manifestActs } from '../../activities/acts/manifests.ts';
import { mustReadManifest } from '../../activities/cloud/manifests.ts';
import { putObject } from '../../activities/cloud/objects.ts';
import { manifestKey } from '../../domain/zone/manifest.ts';
import { activeZone, withWorkers } from '../decisions/zones.ts';
import { startCloud } from './emulator.ts';
import { inActivity, untilSettled } from './run-effect.ts';

const { signal } = new AbortController();

test('two workers write in turn to a manifest of more than a megabyte, and neither over the other', async (t) => {
  const cloud = await startCloud();
  t.after(() => cloud.stop());
  const name = { bucket: await cloud.bucket('store'), key: manifestKey('zone03') };
  const { manifest: first = assert.fail() } = activeZone(withWorkers(200));
  const text = JSON.stringify({ ...first, operation: 'ours' });
  assert.ok(text.length > 2 ** 20);
  await putObject(cloud.clients.s3, name, text, undefined, { signal });
  const [one, other] = [manifestActs(cloud.clients), manifestActs(cloud.clients)];
  const change = { ...name, operation: 'ours', at: first.createdAt };
  const forget = (worker: typeof one, slot: number) =>
    untilSettled(() =>
      inActivity(() => worker['manifest.forget']({ ...change, steps: [`machines/worker-${slot}/instance`] })),
    );
  for (const [slot, worker] of [one, one, other, one].entries()) await forget(worker, slot);
  await inActivity(() => other['manifest.hold']({ ...change, operation: 'theirs', state: 'active' }));
  await assert.rejects(forget(one, 4), /by operation "theirs"/);
  const { manifest } = await mustReadManifest(cloud.clients.s3, name, signal);
  assert.equal(first.made.length - manifest.made.length, 4);
});
