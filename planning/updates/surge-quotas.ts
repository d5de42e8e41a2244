import { InvalidInput } from '../../domain/errors.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { UpdatePlan } from '../../domain/plans/zone/update.ts';
import type { QuotaUsage } from '../account/quotas.ts';
import { assertPoolsCanGrow, type PlannedGrowth } from '../zones/pool-growth.ts';
import { hasScalingPool } from '../../domain/zone/spec/pool-size.ts';
import { findSourceImage, type ImageArchAndVersion } from '../images/source-image.ts';
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';

/**
 * Checks the account's quotas for the machines that an update adds, and for the largest wave of each pool beside them.
 *
 * @param assertQuota throws `InvalidInput` unless the quotas have room for these machines
 */
export async function assertQuotaForUpdate(
  { moves, waves }: UpdatePlan,
  file: string,
  assertQuota: (joins: readonly JoinPlan[]) => Promise<QuotaUsage[]>,
): Promise<QuotaUsage[]> {
  const added = moves.flatMap(({ join, remove }) => (join && !remove ? [join] : []));
  const first = moves.flatMap(({ join }) => (join?.machine.role === 'worker' ? [join] : [])).slice(0, 1);
  let usage = await assertQuota(
    (added.length > 0 ? added : first).slice(moves.filter(({ join }) => !join).length),
  );
  const bySize = waves
    .map(({ from, to }) => moves.slice(from, to))
    .filter(({ length }) => length > 1)
    .toSorted((a, b) => a.length - b.length);
  for (const [pool, wave] of new Map(bySize.map((one) => [one[0]?.pool, one]))) {
    try {
      usage = await assertQuota([...added, ...wave.flatMap(({ join = [] }) => join)]);
    } catch (error) {
      if (!(error instanceof InvalidInput)) throw error;
      throw new InvalidInput(
        `${file}, whose "workers[${pool}].maxSurge" adds ${wave.length} machines at a time`,
        error.issues,
      );
    }
  }
  return usage;
}

/** `image` is the zone's new image, if it gets one. @throws {InvalidInput} if a pool could not reach its maximum */
export async function assertPoolsCanGrowAfterUpdate(
  aws: AwsClients,
  context: ZonewrightContext,
  { made, imageId }: ZoneManifest,
  { moves, outside }: UpdatePlan,
  {
    file,
    spec,
    image,
  }: Pick<PlannedGrowth, 'file' | 'spec'> & { readonly image: ImageArchAndVersion | undefined },
): Promise<void> {
  if (!hasScalingPool(spec)) return;
  const found = image ?? (await findSourceImage(aws, imageId));
  if ('expected' in found)
    throw new InvalidInput(file, [{ path: 'image', value: imageId, expected: found.expected }]);
  const removed = [...moves.flatMap(({ remove }) => remove?.parts ?? []), ...(outside?.remove ?? [])];
  const gone = new Set(removed.map(({ step }) => step));
  await assertPoolsCanGrow(aws, context, {
    file,
    spec,
    architecture: found.architecture,
    steps: [...(outside?.create ?? []), ...moves.flatMap(({ join }) => join?.steps ?? [])],
    staying: made.filter(({ step }) => !gone.has(step)),
    leaving: made.filter(({ step }) => gone.has(step)),
  });
}
