/** Starts and stops a service's instances. */
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import { totalInstances } from '../../domain/plans/service/rollout-settings.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { stopInstancesSteps, deregistrationSteps, type StoppingInstances } from './steps.ts';
import { waitUntilInstancesDrained, serviceWaitOptions, type ServiceWaitParams } from './waits.ts';

export type Found = ServiceDescription['generations'];
export const registeredCount = (found: Found): number =>
  totalInstances(found.map(({ announced: count }) => ({ count })));

interface Growth {
  /** The total number of instances after each batch. */
  readonly batches: readonly number[];
  readonly health: HealthCheck;
}

/** Starts instances in batches. Each batch must be healthy before the next starts. */
export async function startServiceInstancesInBatches(
  operation: Operation,
  target: ServiceWaitParams,
  { generation, first }: Generation,
  { batches, health }: Growth,
): Promise<void> {
  const { service } = target;
  for (const count of batches) {
    const batch = { service, generation, first, count };
    const text = formatServiceInstanceRange(service, batch);
    await operation.waitFor['service.grow'](
      { ...batch, health },
      { ...serviceWaitOptions(target, `${text} to run and be healthy`), summary: `starting ${text}` },
    );
  }
}

interface Retirement {
  /** The instances to stop: whole generations, or the highest-numbered instances of one. */
  readonly going: readonly Generation[];
  /** How many other instances must be registered in service discovery before the retiring ones are deregistered. */
  readonly keep: number;
  readonly drainSeconds: number;
  /** The last known state of all generations. */
  readonly found: ServiceDescription['generations'];
  /** The 1-based number of this stage, if the roll alternates between starting and stopping instances. */
  readonly move?: number | undefined;
}

/**
 * Deregisters instances, drains them, and stops them once no router can reach them.
 *
 * @returns the routers whose connections were still open at the drain timeout
 */
export async function drainAndStopServiceInstances(
  operation: Operation,
  target: ServiceWaitParams,
  { going, keep, drainSeconds, found, move }: Retirement,
): Promise<readonly string[]> {
  const { service } = target;
  const text = going.map((one) => formatServiceInstanceRange(service, one)).join(', ');
  const cut = await operation.asStep(`withdraw and drain ${text}`, async () => {
    await applyPlan(operation, deregistrationSteps(target, statusOf(going, found), keep, move));
    return waitUntilInstancesDrained(operation, target, going, drainSeconds);
  });
  await operation.asStep(`stop ${text}`, async () => {
    await applyPlan(operation, stopInstancesSteps(target, statusOf(going, found), move));
  });
  return cut;
}

/** Waits until stopped instances have terminated. */
export async function waitUntilServiceInstancesStopped(
  operation: Operation,
  target: ServiceWaitParams,
  going: readonly Generation[],
): Promise<void> {
  const { service } = target;
  const waits = going.map((one) =>
    operation.waitFor['service.stopped'](
      { service, ...one },
      serviceWaitOptions(target, `${formatServiceInstanceRange(service, one)} to terminate`),
    ),
  );
  await Promise.all(waits);
}

/** The state of the generations after the given instances have stopped. */
export function withoutInstances(
  found: ServiceDescription['generations'],
  going: readonly Generation[],
): ServiceDescription['generations'] {
  const gone = new Map(statusOf(going, found).map((one) => [one.generation, one]));
  return found.map((one) => {
    const { count = 0, announced = 0, up = 0 } = gone.get(one.generation) ?? {};
    return { ...one, count: one.count - count, announced: one.announced - announced, up: one.up - up };
  });
}

/**
 * Counts how many of the instances to stop are registered and running. If only part of a generation stops, its unhealthy
 * instances are assumed to be in that part.
 */
export const statusOf = (
  going: readonly Generation[],
  found: ServiceDescription['generations'],
): StoppingInstances[] =>
  going.map((one) => {
    const {
      count = 0,
      announced = 0,
      up = 0,
    } = found.find(({ generation }) => generation === one.generation) ?? {};
    const stay = Math.max(0, count - one.count);
    return { ...one, announced: Math.max(0, announced - stay), up: Math.max(0, up - stay) };
  });
