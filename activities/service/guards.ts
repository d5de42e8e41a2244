import { NotYet } from '../../domain/errors.ts';
import { outdatedRouters, type ServiceRouting } from './routing.ts';
import { isSurgePodNumber } from '../../domain/discovery/traffic.ts';

const DELAY_MS = 1_000;

/**
 * Checks that instances can safely be deregistered or stopped, in a roll or a rollback: the service has not lost all
 * its registrations in discovery, at least `keep` other instances are registered, and every router has loaded them.
 *
 * @param leaving numbers of the instances to remove
 * @throws {NotYet} with the condition that is not met
 */
export function requireSafeToDeregister(
  service: string,
  routing: ServiceRouting,
  leaving: readonly number[],
  keep: number,
): void {
  requireRoutingNotFrozen(service, routing);
  const others = [...routing.hosts.keys()].filter(
    (number) => !leaving.includes(number) && !isSurgePodNumber(number),
  ).length;
  if (others < keep)
    throw new NotYet(
      `waiting until ${keep} other instances of "${service}" are registered (currently ${others})`,
      DELAY_MS,
    );
  const late = keep === 0 ? [] : outdatedRouters(routing);
  if (late.length > 0) throw new NotYet(`waiting for routers: ${late.join('; ')}`, DELAY_MS);
}

export function requireRoutingNotFrozen(service: string, { frozenSince }: ServiceRouting): void {
  if (frozenSince !== undefined)
    throw new NotYet(
      `paused: "${service}" has lost all its registrations in service discovery (since ${frozenSince})`,
      DELAY_MS,
    );
}
