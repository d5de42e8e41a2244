import { patched } from '@temporalio/workflow';
import { operations, type InputOf, type Part } from '../../domain/operations.ts';
import { mustBeRecreatable } from '../../domain/zone/cluster-made.ts';
import type { UpgradePlan } from '../../domain/upgrade.ts';
import { approve } from '../frame/approval.ts';
import { clusterMadeBy } from '../frame/cluster-made.ts';
import type { Operation } from '../frame/operation.ts';
import { doPart, undoneBy } from '../frame/parts.ts';
import { planned } from '../frame/plan.ts';
import { runOperation } from '../frame/run-operation.ts';
import { goOn } from '../frame/runs.ts';
import { mayGo } from './may-go.ts';
import { staysHealthy } from './soak.ts';

export interface UpgradeZoneResult {
  readonly zone: string;
  /** The zone that has taken its place. */
  readonly to: string;
  /** Names of the environment that lead there now. */
  readonly names: readonly string[];
  /** False where somebody wanted the old zone to stay. */
  readonly destroyed: boolean;
}

type Input = InputOf<'UpgradeZone'>;

/** What is left to do once the new zone serves. */
interface Course {
  readonly plan: UpgradePlan;
  /** Until when it has to stay healthy, milliseconds since the epoch. */
  readonly soakUntil: number;
}

/**
 * Puts a new zone in the place of another. Each part is an operation of its own; until the old zone is being destroyed, an
 * abort leads the names back to it and takes the new one away.
 */
export const upgradeZone = (raw: unknown): Promise<UpgradeZoneResult> =>
  runOperation(operations.UpgradeZone, raw, async (operation, input) => {
    const course = (operation.left as Course | undefined) ?? (await begin(operation, input));
    const { plan, soakUntil } = course;
    const { zone, to, names } = plan;
    const next = { zone: to, facts: input.facts };
    await staysHealthy(operation, next, soakUntil, () => goOn(operation, course));
    const destroyed = await mayGo(operation, input, plan);
    // The answer may have taken days.
    if (destroyed && patched(LOOKS_AGAIN)) await staysHealthy(operation, next, 0);
    if (destroyed)
      await operation.pastReturn(`the destruction of ${zone} has begun`, () =>
        doPart(operation, destroy(input, zone)),
      );
    return { zone, to, names, destroyed };
  });

/** Upgrades that began before went on with what they knew of services and health. */
const LOOKS_AGAIN = 'upgrade-looks-again';

/** Everything until the new zone serves. */
async function begin(operation: Operation, input: Input): Promise<Course> {
  const { zone, bucket, spec, facts, soakMs } = input;
  const plan = await planned(operation, 'UpgradeZone', input);
  const { to, creation } = plan;
  if (!input.loseVolumes) mustBeRecreatable(zone, await clusterMadeBy(zone));
  await approve(operation, plan.hash, `replace ${zone} by ${plan.domain}`);
  const create: Part = {
    ...{ type: 'CreateZone', id: `create-${to}`, what: `create ${to}` },
    input: { zone: to, spec, facts, approvedPlan: creation },
  };
  await doPart(operation, create);
  // Not before it is there: another zone of this name, which its creation found, is somebody else's.
  undoneBy(operation, create, destroy(input, to));
  const applied = await bringServices(operation, plan, bucket);
  await staysHealthy(operation, { zone: to, facts }, 0);
  if (patched(LOOKS_AGAIN)) await bringServices(operation, plan, bucket, applied);
  if (plan.names.length > 0) {
    undoneBy(operation, promote(input, to, zone), promote(input, zone, to));
    await doPart(operation, promote(input, to, zone));
  }
  return { plan, soakUntil: Date.now() + soakMs };
}

const destroy = ({ bucket }: Input, zone: string): Part => ({
  ...{ type: 'DestroyZone', id: `destroy-${zone}`, what: `destroy ${zone}` },
  input: { zone, bucket },
});

/** Names that somebody has led to a third zone meanwhile stay there. */
const promote = ({ bucket, names }: Input, zone: string, onlyFrom: string): Part => ({
  ...{ type: 'PromoteZone', id: `promote-${zone}`, what: `promote ${zone}` },
  input: { zone, bucket, names, onlyFrom },
});

/**
 * Gives the new zone all that the old one runs; what is changed there meanwhile, too.
 *
 * @param before what it was given already @returns the same by now
 */
async function bringServices(
  operation: Operation,
  { zone, to }: UpgradePlan,
  bucket: string,
  before = '',
): Promise<string> {
  for (let applied = before; ;) {
    const copy = { bucket, from: zone, to };
    const services = await operation.act('services.copy', copy, `reading the services of ${zone}`);
    if (services === applied) return applied;
    await doPart(operation, {
      ...{ type: 'ApplyServices', id: `services-${to}`, what: `start the services of ${zone} in ${to}` },
      input: { zone: to, bucket, services },
    });
    applied = services;
  }
}
