/** Whether the routers can connect to a service's instances, by the routers' own health checks. */
import type { UnreachedInstance } from '../../domain/discovery/values.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import type { ServiceRouting } from './routing.ts';

const DELAY_MS = 1_000;
/** How long a healthy instance may refuse routers. Its health check can be on a container that starts sooner. */
const LATE_LISTENER_MS = 30_000;

export interface FailedCheck extends UnreachedInstance {
  readonly router: string;
  readonly number: number;
}

/**
 * Lists each of these instances once for every router that has not reached it.
 *
 * While one router reaches all the instances, a network fault of another router is ignored, because it would block every
 * roll and rollback. A network fault is assumed for a border that reaches none of the service's instances, old or new, and
 * for a worker node whose checks time out, as they do under a NetworkPolicy that admits only borders.
 */
export function failedChecks(
  { routers, nodeRouters, service, hosts }: ServiceRouting,
  numbers: readonly number[],
): FailedCheck[] {
  const reports = [...routers].flatMap(([router, report]) => {
    if (report?.unreached === undefined) return [];
    const all = (Object.hasOwn(report.unreached, service) && report.unreached[service]) || {};
    const failed = numbers.flatMap((number) => (all[number] ? { ...all[number], router, number } : []));
    const isCutOff = nodeRouters?.has(router)
      ? failed.every(({ failure, isRefused }) => failure !== undefined && !isRefused)
      : hosts.size > numbers.length && [...hosts.keys()].every((number) => all[number]?.failure);
    return { failed, isCutOff };
  });
  const isServed = reports.some(({ failed }) => failed.length === 0);
  return reports.flatMap(({ failed, isCutOff }) => (isServed && isCutOff ? [] : failed));
}

export const failedCheckText = (service: string, { router, number, failure }: FailedCheck): string =>
  failure === undefined
    ? `the HAProxy router of ${router} has not checked ${service}@${number} yet`
    : `the HAProxy router of ${router} cannot connect to ${service}@${number}: ${failure}`;

/**
 * Checks that every router has reached `atLeast` of these instances. The routers must have loaded them.
 *
 * @throws {NotYet} until the instances are reached, or `GateFailed` if an instance keeps refusing a router
 */
export function requireReached(
  routing: ServiceRouting,
  numbers: readonly number[],
  atLeast: number = numbers.length,
): void {
  const failed = failedChecks(routing, numbers);
  const first = failed.find(({ isRefused }) => isRefused) ?? failed[0];
  if (!first || numbers.length - new Set(failed.map(({ number }) => number)).size >= atLeast) return;
  const text = failedCheckText(routing.service, first);
  if (!first.isRefused || activityAgeMs() < LATE_LISTENER_MS) throw new NotYet(text, DELAY_MS);
  const certificate = `, and serve a certificate for ${routing.service}.zone.local from its service_credentials`;
  throw new ZonewrightError(
    'GateFailed',
    `Clients would get no answer, because ${text}. The instance must listen on port ${first.address?.split(':')[1] ?? routing.definition?.port} of its pod's address${routing.definition?.scheme === 'https' ? certificate : ''}`,
  );
}
