import type { Instances } from '../../activities/service/instances.ts';
import type { FoundService } from '../../activities/service/describe.ts';
import type { Announced, Routed } from '../../activities/service/routing-queries.ts';
import { DAY } from '../../domain/durations.ts';
import { instancesText } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { RollOptions } from '../../domain/services/plan/roll.ts';
import type { Operation, WaitOptions } from '../runtime/operation.ts';

/** Where and how patiently a service is waited for. */
export interface ServiceWait {
  readonly zone: string;
  readonly service: string;
  readonly options: Pick<RollOptions, 'progressSeconds' | 'giveUpSeconds'>;
}

export const waiting = ({ zone, options }: ServiceWait, what: string, extraMs = 0): WaitOptions => ({
  what,
  zone,
  progressMs: options.progressSeconds * 1_000 + extraMs,
  giveUpMs: options.giveUpSeconds * 1_000 + extraMs,
});

/**
 * Returns what is found of a service once discovery is not frozen. When all presence of a service is lost at once it is discovery that is broken
 * and not the service: routers keep what they have, and a roll changes nothing until somebody is heard again.
 */
export const thawed = (operation: Operation, patience: ServiceWait): Promise<FoundService> =>
  operation.waitFor(
    'service.thawed',
    { service: patience.service },
    {
      ...waiting(patience, `presence of ${patience.service}: while all of it is lost nothing is changed`),
      giveUpMs: DAY,
      summary: `looking whether presence of ${patience.service} is there`,
    },
  );

/** Waits for something of the routers; where all presence is lost it is asked again once that is there. */
async function unfrozen<T extends { readonly frozenSince?: string | undefined }>(
  operation: Operation,
  patience: ServiceWait,
  wait: () => Promise<T>,
): Promise<T> {
  for (;;) {
    const seen = await wait();
    if (seen.frozenSince === undefined) return seen;
    await thawed(operation, patience);
  }
}

/** Waits until so many are announced and known to every router. */
export function announced(
  operation: Operation,
  patience: ServiceWait,
  instances: Instances,
  atLeast: number,
): Promise<Announced> {
  const what = `${instancesText(instances.service, instances)} to be announced and known to every router`;
  const args = { ...instances, atLeast };
  return unfrozen(operation, patience, () =>
    operation.waitFor('service.announced', args, waiting(patience, what)),
  );
}

/** Waits until every router knows the service as its definition says. */
export function reached(operation: Operation, patience: ServiceWait): Promise<Routed> {
  const { service } = patience;
  const what = `every router to know how ${service} is reached`;
  return unfrozen(operation, patience, () =>
    operation.waitFor('service.reached', { service }, waiting(patience, what)),
  );
}

/**
 * Waits until no router's configuration has them, and then until no connection needs them, or the time for that is over.
 *
 * @returns routers that were not waited for to the end
 */
export async function drained(
  operation: Operation,
  patience: ServiceWait,
  going: readonly Generation[],
  drainSeconds: number,
): Promise<readonly string[]> {
  const { service } = patience;
  const text = going.map((one) => instancesText(service, one)).join(', ');
  const { cut } = await unfrozen(operation, patience, () =>
    operation.waitFor(
      'service.drained',
      { service, going: going.map(({ first, count }) => ({ first, count })), drainSeconds },
      {
        ...waiting(
          patience,
          `every router to let ${text} go, and connections to them to end within ${drainSeconds} s`,
          drainSeconds * 1_000,
        ),
        summary: `draining ${text} for ${drainSeconds} s at most`,
      },
    ),
  );
  return cut;
}
