import type { ServiceInstanceRange } from '../../activities/service/instances.ts';
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import type { RegistrationWaitResult, RouterWaitResult } from '../../activities/service/routing-queries.ts';
import { formatServiceInstanceRange } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { RollOptions } from '../../domain/services/spec/roll-options.ts';
import type { Operation, OperationWaitOptions } from '../runtime/operation.ts';

/** The service to wait for, and the timeouts. */
export interface ServiceWaitParams {
  readonly zone: string;
  readonly service: string;
  readonly options: Pick<RollOptions, 'progressSeconds' | 'giveUpSeconds'>;
}

export const serviceWaitOptions = (
  { zone, options }: ServiceWaitParams,
  what: string,
  extraMs = 0,
): OperationWaitOptions => ({
  what,
  zone,
  progressMs: options.progressSeconds * 1_000 + extraMs,
  giveUpMs: options.giveUpSeconds * 1_000 + extraMs,
});

/**
 * Waits until service discovery accepts changes for the service, and returns the service's state. If all its instances
 * lose their registrations at once, discovery is assumed to be at fault, and routes are frozen until one registers again.
 */
export const waitUntilRoutesUnfrozen = (
  operation: Operation,
  target: ServiceWaitParams,
): Promise<ServiceDescription> =>
  operation.waitFor['service.thawed'](
    { service: target.service },
    {
      ...serviceWaitOptions(
        target,
        `an instance of ${target.service} to register: the service cannot be changed while it has no registered instance`,
      ),
      summary: `checking that ${target.service} has registered instances`,
    },
  );

/** Runs `wait`. If it finds the service's routes frozen by a service discovery fault, repeats it after the recovery. */
async function retryWhileFrozen<T extends { readonly frozenSince?: string | undefined }>(
  operation: Operation,
  target: ServiceWaitParams,
  wait: () => Promise<T>,
): Promise<T> {
  for (;;) {
    const result = await wait();
    if (result.frozenSince === undefined) return result;
    await waitUntilRoutesUnfrozen(operation, target);
  }
}

/** Waits until `atLeast` of the instances are registered and known to every router. */
export function waitUntilInstancesRegistered(
  operation: Operation,
  target: ServiceWaitParams,
  instances: ServiceInstanceRange,
  atLeast: number,
  wait: Operation['waitFor'] = operation.waitFor,
): Promise<RegistrationWaitResult> {
  const what = `${formatServiceInstanceRange(instances.service, instances)} to be registered and known to every HAProxy router`;
  const args = { ...instances, atLeast };
  return retryWhileFrozen(operation, target, () =>
    wait['service.announced'](args, serviceWaitOptions(target, what)),
  );
}

/** Waits until every router has loaded the service definition. */
export function waitUntilRoutersLoadDefinition(
  operation: Operation,
  target: ServiceWaitParams,
): Promise<RouterWaitResult> {
  const { service } = target;
  const what = `every HAProxy router to load the definition of ${service}`;
  return retryWhileFrozen(operation, target, () =>
    operation.waitFor['service.reached']({ service }, serviceWaitOptions(target, what)),
  );
}

/**
 * Waits until every router has dropped the instances, then until their connections close or `drainSeconds` pass.
 *
 * @returns the routers whose connections were still open at the drain timeout
 */
export async function waitUntilInstancesDrained(
  operation: Operation,
  target: ServiceWaitParams,
  going: readonly Pick<Generation, 'first' | 'count'>[],
  drainSeconds: number,
  wait: Operation['waitFor'] = operation.waitFor,
  text: string = going.map((one) => formatServiceInstanceRange(target.service, one)).join(', '),
): Promise<readonly string[]> {
  const { service } = target;
  const { cut } = await retryWhileFrozen(operation, target, () =>
    wait['service.drained'](
      { service, going: going.map(({ first, count }) => ({ first, count })), drainSeconds },
      {
        ...serviceWaitOptions(
          target,
          `every HAProxy router to drop ${text}, and their connections to close within ${drainSeconds} s`,
          drainSeconds * 1_000,
        ),
        summary: `draining ${text} for ${drainSeconds} s at most`,
      },
    ),
  );
  return cut;
}

/** Like `waitUntilInstancesDrained`, for the pods of a Deployment, whose numbers are not successive. */
export const waitUntilPodsDrained = (
  operation: Operation,
  target: ServiceWaitParams,
  numbers: readonly number[],
  drainSeconds: number,
  wait: Operation['waitFor'] = operation.waitFor,
): Promise<readonly string[]> =>
  waitUntilInstancesDrained(
    operation,
    target,
    numbers.map((first) => ({ first, count: 1 })),
    drainSeconds,
    wait,
    `the old pods of ${target.service}`,
  );

/** How long each step and each undo of a service's change may take: `--give-up`, plus the time to drain instances and to stop them. */
export const stepDeadlineMs = ({
  options,
  spec,
}: Pick<ServiceWaitParams, 'options'> & { readonly spec: { readonly drain_seconds: number } }): number =>
  (options.giveUpSeconds + spec.drain_seconds + STOP_SECONDS) * 1_000;

const STOP_SECONDS = 60;
