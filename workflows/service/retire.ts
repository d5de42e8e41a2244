import type { FoundService } from '../../activities/service/describe.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { shrinkSteps, withdrawalSteps, type Going } from './steps.ts';
import { drained, waiting, type ServiceWait } from './waits.ts';

interface Retirement {
  /** Whole generations, or the highest numbers of one. */
  readonly going: readonly Generation[];
  /** Announced instances beside them without which nothing is withdrawn. */
  readonly keep: number;
  readonly drainSeconds: number;
  /** How all instances were a moment ago. */
  readonly found: FoundService['generations'];
  /** Which of several moves it is. */
  readonly move?: number | undefined;
}

/**
 * Withdraws instances, drains and stops them: each only once nothing can reach it any more.
 *
 * @returns routers that were not waited for to the end
 */
export async function retire(
  operation: Operation,
  patience: ServiceWait,
  { going, keep, drainSeconds, found, move }: Retirement,
): Promise<readonly string[]> {
  const { service } = patience;
  const text = going.map((one) => instancesText(service, one)).join(', ');
  const cut = await operation.asStep(`withdraw and drain ${text}`, async () => {
    await applyPlan(operation, withdrawalSteps(patience, foundOf(going, found), keep, move));
    return drained(operation, patience, going, drainSeconds);
  });
  await operation.asStep(`stop ${text}`, async () => {
    await applyPlan(operation, shrinkSteps(patience, foundOf(going, found), move));
  });
  return cut;
}

/** Waits until instances that were to stop have ended. */
export async function ended(
  operation: Operation,
  patience: ServiceWait,
  going: readonly Generation[],
): Promise<void> {
  const { service } = patience;
  const waits = going.map((one) =>
    operation.waitFor(
      'service.stopped',
      { service, ...one },
      waiting(patience, `${instancesText(service, one)} to end`),
    ),
  );
  await Promise.all(waits);
}

/** How instances are once those have gone. */
export function without(
  found: FoundService['generations'],
  going: readonly Generation[],
): FoundService['generations'] {
  const gone = new Map(foundOf(going, found).map((one) => [one.generation, one]));
  return found.map((one) => {
    const { count = 0, announced = 0, up = 0 } = gone.get(one.generation) ?? {};
    return { ...one, count: one.count - count, announced: one.announced - announced, up: one.up - up };
  });
}

/** How the instances are that shall go. Of a set of which some stay, those are taken for the ones that are not well. */
const foundOf = (going: readonly Generation[], found: FoundService['generations']): Going[] =>
  going.map((one) => {
    const {
      count = 0,
      announced = 0,
      up = 0,
    } = found.find(({ generation }) => generation === one.generation) ?? {};
    const stay = Math.max(0, count - one.count);
    return { ...one, announced: Math.max(0, announced - stay), up: Math.max(0, up - stay) };
  });
