/** If a client and a workflow plan differently, the workflow refuses the approved plan as outdated. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CreateTagsCommand } from '@aws-sdk/client-ec2';
import { MockActivityEnvironment } from '@temporalio/testing';
import { createPlannerDependencies } from '../../activities/operation/plan-mutations.ts';
import { writeObjectText } from '../../connections/zone-store.ts';
import { operations } from '../../domain/operations.ts';
import { planners } from '../../domain/plans/planners.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { planOperation } from '../../planning/plan-operation.ts';
import { startCloud } from '../activities/emulator.ts';
import { ADMIN, REGION } from '../sandbox/aws-proxy-fixture.ts';
import { activeZone } from '../workflows/decisions/zones.ts';
import { RELEASE_TAG } from '../../domain/image/tags.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';

test('planning/ calls every planner whose plan a user approves', () => {
  const called = globSync(join(import.meta.dirname, '../../planning/**/*.ts')).flatMap(
    (file) => readFileSync(file, 'utf8').match(/(?<=computePlan\([^,]+,\s+')\w+/g) ?? [],
  );
  assert.deepEqual(new Set([...called, 'BakeAmi']), new Set(Object.keys(planners)));
});

const SHORT_INPUTS = {
  NodeJoin: {},
  NodeRemove: { node: 'director-0', last: true },
  NodeReplace: { node: 'director-0' },
  LabelNode: { node: 'worker-0', labels: { team: 'a' } },
  RotateKeys: { targets: ['all'] },
};

test('a client plans with the input that it sends, and a Temporal worker computes the same hash', async (t) => {
  const cloud = await startCloud();
  t.after(() => cloud.stop());
  const bucket = await cloud.bucket('plans');
  const imageId = cloud.front.sourceImageId;
  const Tags = [{ Key: RELEASE_TAG, Value: ZONEWRIGHT_VERSION }];
  await cloud.clients.ec2.send(new CreateTagsCommand({ Resources: [imageId], Tags }));
  const { manifest } = activeZone({}, { imageId, bucket });
  await writeObjectText(cloud.clients, bucket, manifestKey('zone03'), JSON.stringify(manifest));
  const aws = { region: REGION, endpoint: cloud.front.url, credentials: ADMIN };
  const context = { aws, store: { bucket }, environment: { domain: manifest.environment } };
  for (const [type, shortInput] of Object.entries(SHORT_INPUTS)) {
    const { mock } = t.mock.method(planners, type);
    const { input, hash } = await planOperation({ context }, type, { zone: 'zone03', ...shortInput });
    // `urgent` concerns only the zone lock.
    const { urgent: _urgent, ...sent } = input;
    assert.partialDeepStrictEqual(mock.calls.at(-1).arguments[0], sent);
    const received = operations[type].input.parse({ ...input, actor: 'alice' });
    const dependencies = createPlannerDependencies(cloud.clients, bucket);
    const plan = await new MockActivityEnvironment().run(planners[type], received, dependencies);
    assert.equal(plan.hash, hash, type);
  }
});
