/**
 * BakeAmi: builds a machine image from a source image and a recipe. The workflow id derives from that content, and an
 * image that is already verified is returned at once.
 *
 * 1. Create the builder's network and IAM rights. Temporary: always deleted at the end.
 * 2. Launch a builder, and wait until it has installed the recipe and powered off. Temporary.
 * 3. Create the image. Undo: deregister it.
 * 4. Boot a test instance from the image, and wait for its result. Temporary.
 * 5. Tag the image as verified.
 *
 * A bake for a new zone can first probe the zone proxy, so that no image is baked for a zone that cannot work.
 */
import { bakeResultKey, bootTestResultKey, bakePrefix } from '../../domain/image/archive.ts';
import { MINUTE } from '../../domain/durations.ts';
import { bakeId, type BakeResult } from '../../domain/image/bake.ts';
import {
  BUILDER_STEP,
  IMAGE_STEP,
  BOOT_TEST_STEP,
  type BakePlan,
  withSharedProfile,
} from '../../domain/plans/image/bake.ts';
import { operations, type InputOf } from '../../domain/operations.ts';
import { requireOutput, type StepOutputs } from '../../domain/plan.ts';
import type { Operation } from '../runtime/operation.ts';
import { makePlan } from '../runtime/plan.ts';
import { runOperation } from '../runtime/run-operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { probeZoneProxy } from '../shared/proxy-probe.ts';

/** A builder that is still running after this long is considered hung. */
const BUILD_GIVE_UP_MS = 240 * MINUTE;
const BOOT_TEST_GIVE_UP_MS = 60 * MINUTE;

export const bakeAmi = (raw: unknown): Promise<BakeResult> =>
  runOperation(operations.BakeAmi, raw, async (operation, input) => {
    const id = bakeId(input.content);
    const found = await operation.read['image.find']({ digest: id }, 'looking for a verified image');
    if (found) return { imageId: found.id, bakeId: id, adopted: true };
    const { probe, ...planned } = await makePlan(operation, 'BakeAmi', input);
    if (probe) await probeZoneProxy(operation, probe);
    const plan = await withBuilderProfile(operation, input, planned);
    const surroundings = await applyPlan(operation, plan.surroundings, { temporary: true });
    const built = await build(operation, input, plan, surroundings);
    const refsWithImage = await applyPlan(operation, plan.image, { refs: built });
    await bootTest(operation, input, plan, refsWithImage);
    await applyPlan(operation, plan.verification, { refs: refsWithImage });
    return { imageId: requireOutput(refsWithImage, IMAGE_STEP), bakeId: id, adopted: false };
  });

async function withBuilderProfile(
  operation: Operation,
  input: InputOf<'BakeAmi'>,
  plan: BakePlan,
): Promise<BakePlan> {
  // The shared role tells bakes apart by their VPC, so a bake in an existing VPC keeps its own role.
  if (input.network !== undefined) return plan;
  const owner = { environment: input.environment, operation: operation.id };
  const profile = await operation.read['bake.profile'](owner, "looking for the builders' instance profile");
  return profile ? withSharedProfile(plan, profile) : plan;
}

/** Launches a builder instance and waits until it reports success and powers off. A retry launches a new instance. */
const build = (
  operation: Operation,
  input: InputOf<'BakeAmi'>,
  plan: BakePlan,
  refs: StepOutputs,
): Promise<StepOutputs> =>
  operation.askOnFailure('bake', async (retries) => {
    const built = await applyPlan(operation, plan.builder, {
      refs,
      temporary: true,
      incarnation: retries + 1,
    });
    const instanceId = requireOutput(built, BUILDER_STEP);
    await waitForResult(operation, input, {
      instanceId,
      what: `builder ${instanceId} to finish and power off`,
      giveUpMs: BUILD_GIVE_UP_MS,
      resultKey: bakeResultKey(bakeId(input.content), instanceId),
    });
    return built;
  });

const bootTest = (
  operation: Operation,
  input: InputOf<'BakeAmi'>,
  plan: BakePlan,
  refs: StepOutputs,
): Promise<void> =>
  operation.askOnFailure('boot test', async (retries) => {
    const booted = await applyPlan(operation, plan.tester, {
      refs,
      temporary: true,
      incarnation: retries + 1,
    });
    const instanceId = requireOutput(booted, BOOT_TEST_STEP);
    await waitForResult(operation, input, {
      instanceId,
      what: `boot test on ${instanceId} to finish and power off`,
      giveUpMs: BOOT_TEST_GIVE_UP_MS,
      resultKey: bootTestResultKey(bakeId(input.content), instanceId),
    });
  });

interface ExpectedResult {
  readonly instanceId: string;
  readonly what: string;
  readonly giveUpMs: number;
  readonly resultKey: string;
}

/**
 * Waits until the instance has written its result to the zone store and powered off. If the result is a failure or is
 * missing, its console output is saved.
 */
async function waitForResult(
  operation: Operation,
  { bucket, content }: InputOf<'BakeAmi'>,
  expected: ExpectedResult,
): Promise<void> {
  const { instanceId, what, giveUpMs, resultKey } = expected;
  const progressMs = giveUpMs / 4;
  await operation.waitFor['instance.state']({ instanceId, until: 'stopped' }, { what, giveUpMs, progressMs });
  const consoleKey = `${bakePrefix(bakeId(content))}console/${instanceId}.txt`;
  await operation.mutate['bake.result'](
    { bucket, key: resultKey, instanceId, consoleKey },
    `reading the image bake result of EC2 instance ${instanceId}`,
  );
}
