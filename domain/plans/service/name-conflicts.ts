import { findClaimConflicts, type ClaimedHostNamesAndPorts } from '../../discovery/claims.ts';
import { InvalidInput } from '../../errors.ts';

/**
 * Checks that no service claims a name or port that is in use. Moving one between services takes two applies, one to
 * release it and one to claim it, so that routers never see both claims.
 *
 * @param wanted the planned claims
 * @param held the current claims of all services in the zone, whichever file they came from
 * @throws {InvalidInput} naming each conflict
 */
export function assertNamesAndPortsFree(
  zone: string,
  wanted: Readonly<Record<string, ClaimedHostNamesAndPorts>>,
  held: Readonly<Record<string, ClaimedHostNamesAndPorts>>,
): void {
  const all = new Map(Object.entries(held));
  const issues = Object.entries(wanted).flatMap(([service, reach]) =>
    findClaimConflicts(service, reach, all).map(({ of, value, holder }) => ({
      path:
        of === 'service' ? service : `${service}.${of === 'host_port' ? 'containers' : 'public_endpoints'}`,
      value,
      expected: `a ${of === 'port' || of === 'host_port' ? 'port' : 'name'} other than ${holder} in ${zone}`,
    })),
  );
  if (issues.length > 0) throw new InvalidInput(`services in ${zone}`, issues);
}

/** The definitions of observed or recorded services. Services without one are left out. */
export const routingClaimsByService = (
  services: Readonly<Record<string, { readonly definition?: ClaimedHostNamesAndPorts | undefined }>>,
): Record<string, ClaimedHostNamesAndPorts> =>
  Object.fromEntries(
    Object.entries(services).flatMap(([name, { definition }]) => (definition ? [[name, definition]] : [])),
  );
