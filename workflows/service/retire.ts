import type { FoundService } from '../../activities/service/describe.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { shrinkSteps, withdrawalSteps, type Going } from './steps.ts';
import { drained, waiting, type ServiceWait } from './waits.ts';

interface Retirement {
  /** The instances to stop: whole generations, or the highest-numbered instances of one. */
  readonly going: readonly Generation[];
  /** How many other instances must be registered before these are deregistered. */
  readonly keep: number;
  readonly drainSeconds: number;
  /** The last known state of all generations. */
  readonly found: FoundService['generations'];
  /** Number of the move, if the roll has several. */
  readonly move?: number | undefined;
}

/**
 * Deregisters instances, drains them, and stops them once no router can reach them.
 *
 * @returns the routers whose connections were still open at the drain timeout
 */
export async function retire(
  operation: Operation,
  target: ServiceWait,
  { going, keep, drainSeconds, found, move }: Retirement,
): Promise<readonly string[]> {
  const { service } = target;
  const text = going.map((one) => instancesText(service, one)).join(', ');
  const cut = await operation.asStep(`withdraw and drain ${text}`, async () => {
    await applyPlan(operation, withdrawalSteps(target, statusOf(going, found), keep, move));
    return drained(operation, target, going, drainSeconds);
  });
  await operation.asStep(`stop ${text}`, async () => {
    await applyPlan(operation, shrinkSteps(target, statusOf(going, found), move));
  });
  return cut;
}

/** Waits until stopped instances have terminated. */
export async function ended(
  operation: Operation,
  target: ServiceWait,
  going: readonly Generation[],
): Promise<void> {
  const { service } = target;
  const waits = going.map((one) =>
    operation.waitFor(
      'service.stopped',
      { service, ...one },
      waiting(target, `${instancesText(service, one)} to terminate`),
    ),
  );
  await Promise.all(waits);
}

/** The state of the generations after the given instances have stopped. */
export function without(
  found: FoundService['generations'],
  going: readonly Generation[],
): FoundService['generations'] {
  const gone = new Map(statusOf(going, found).map((one) => [one.generation, one]));
  return found.map((one) => {
    const { count = 0, announced = 0, up = 0 } = gone.get(one.generation) ?? {};
    return { ...one, count: one.count - count, announced: one.announced - announced, up: one.up - up };
  });
}

/** The state of the instances to stop. If only part of a generation stops, its unhealthy instances are assumed to be in that part. */
const statusOf = (going: readonly Generation[], found: FoundService['generations']): Going[] =>
  going.map((one) => {
    const {
      count = 0,
      announced = 0,
      up = 0,
    } = found.find(({ generation }) => generation === one.generation) ?? {};
    const stay = Math.max(0, count - one.count);
    return { ...one, announced: Math.max(0, announced - stay), up: Math.max(0, up - stay) };
  });
