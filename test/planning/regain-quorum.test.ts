/** What `node replace` plans for a zone whose directors are all terminated. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CreateTagsCommand, CreateVolumeCommand } from '@aws-sdk/client-ec2';
import { writeObjectText } from '../../connections/zone-store.ts';
import { BAKE_TAG, RELEASE_TAG } from '../../domain/image/tags.ts';
import { parse } from '../../domain/input/parse.ts';
import { operations } from '../../domain/operations.ts';
import { planNodeReplace } from '../../domain/plans/node/regain-quorum.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import type { RequestDependencies } from '../../planning/sources.ts';
import { startCloud } from '../activities/emulator.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';

test('the plan names the other director that a quorum needs, and a worker computes the same plan', async (t) => {
  const cloud = await startCloud();
  t.after(() => cloud.stop());
  const bucket = await cloud.bucket('quorum');
  const imageId = cloud.front.sourceImageId;
  const { ec2 } = cloud.clients;
  const Tags = Object.entries({ [BAKE_TAG]: 'id', [RELEASE_TAG]: ZONEWRIGHT_VERSION }).map(
    ([Key, Value]) => ({
      Key,
      Value,
    }),
  );
  await ec2.send(new CreateTagsCommand({ Resources: [imageId], Tags }));
  const director = { instanceType: 't3.medium', count: 3, etcdVolume: {} } as const;
  const { manifest = assert.fail() } = activeZone({ director }, { imageId });
  // EC2 knows none of the instances, and only the volumes of director-0 and director-2.
  for (const entry of manifest.made.filter(({ step }) => /director-[02]\/etcd-volume$/.test(step))) {
    const { VolumeId = '' } = await ec2.send(
      new CreateVolumeCommand({ AvailabilityZone: `${REGION}a`, Size: 1 }),
    );
    entry.ref = { id: VolumeId };
  }
  await writeObjectText(cloud.clients, bucket, manifestKey('zone03'), JSON.stringify(manifest));
  const context = {
    name: 'cloud',
    aws: { region: REGION, endpoint: cloud.front.url, credentials: ADMIN },
    store: { bucket },
    environment: { name: 'prod', domain: 'prod.example.com' },
  };
  const temporal = () => Promise.reject(new Error('no Temporal server'));
  const sources = { context, temporal } as unknown as RequestDependencies;
  const request = await planOperation(sources, 'NodeReplace', { zone: 'zone03', node: 'director-0' });
  assert.match(request.plan, /no quorum with director-0 alone, so director-2 /);
  assert.match(request.question, /^Replace director-0, director-2 of/);
  const input = parse(operations.NodeReplace.input, { ...request.input, actor: 'alice' }, 'the input');
  assert.equal(planNodeReplace(manifest, input, nodeUserData).hash, request.hash);

  // The approval of a restart does not fit a replacement, and its plan creates nothing.
  const alone = { ...input, together: [] };
  const restart = planNodeReplace(manifest, { ...alone, restart: true }, nodeUserData);
  assert.notEqual(restart.hash, planNodeReplace(manifest, alone, nodeUserData).hash);
  assert.deepEqual(restart.join.steps, []);
});
