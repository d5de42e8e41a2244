/** Checks that pools can reach their maximum, because no user sees a plan when they scale. */
import type { AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import { scalingPoolsOf, stepsToBound } from '../../domain/plans/zone/scaling.ts';
import { planMachineInSlot } from '../../domain/zone/layout/layout.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { chooseAvailabilityZones } from '../account/offers.ts';
import { assertWithinQuotas, quotaNeedsOf, storageNeedsOf } from '../account/quotas.ts';

export interface PlannedGrowth {
  readonly file: string;
  /** Each pool's `count` is its size after the operation. */
  readonly spec: ZoneSpec;
  /** The image's architecture, if known. */
  readonly architecture: string | undefined;
  /** What the operation creates. */
  readonly steps: readonly PlannedStep[];
  /** The zone's resources that the operation keeps. */
  readonly staying?: readonly ManifestEntry[];
  /** The resources that the operation replaces or deletes. */
  readonly leaving?: readonly ManifestEntry[] | undefined;
}

/** @throws {InvalidInput} if an availability zone of a pool does not offer its type, or the maximums exceed a quota */
export async function assertPoolsCanGrow(
  aws: AwsClients,
  context: ZonewrightContext,
  { file, spec, architecture, steps, staying, leaving = [] }: PlannedGrowth,
): Promise<void> {
  const pools = scalingPoolsOf(spec);
  if (pools.length === 0) return;
  const machines = pools.flatMap(({ pool }) =>
    (spec.workers[pool]?.availabilityZones ?? spec.availabilityZones).map((availabilityZone) => ({
      ...planMachineInSlot(spec, 'worker', 0, pool),
      availabilityZone,
      path: `workers[${pool}].instanceType`,
    })),
  );
  await chooseAvailabilityZones(aws, file, architecture, machines);
  const all = [...steps, ...stepsToBound(spec, 'max')];
  const maximums = pools.map(({ pool, max }) => `"workers[${pool}].max" is ${max}`).join(' and ');
  await assertWithinQuotas(aws, context, `${file}, whose ${maximums}`, {
    ...quotaNeedsOf(all, staying),
    storageGib: storageNeedsOf(all),
    leaving: leaving.flatMap(({ kind, ref }) => (kind === 'instance' && ref ? [ref.id] : [])),
  });
}
