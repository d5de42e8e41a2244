import { findClaimConflicts, type ClaimedHostNamesAndPorts } from '../../discovery/claims.ts';
import { InvalidInput, type InputIssue } from '../../errors.ts';
import type { ProxySettings } from '../../discovery/values.ts';

type Claims = ClaimedHostNamesAndPorts & { readonly proxy?: ProxySettings | undefined };
type ClaimsByService = Readonly<Record<string, Claims>>;

/**
 * Checks that no service claims a name or port that is in use. Moving one between services takes two applies, one to
 * release it and one to claim it, so that routers never see both claims.
 *
 * @param wanted the planned claims
 * @param held the current claims of all services in the zone, whichever file they came from
 * @throws {InvalidInput} naming each conflict
 */
export function assertNamesAndPortsFree(zone: string, wanted: ClaimsByService, held: ClaimsByService): void {
  const all = new Map(Object.entries(held));
  const issues: InputIssue[] = Object.entries(wanted).flatMap(([service, reach]) =>
    findClaimConflicts(service, reach, all).map(({ of, value, holder }) => ({
      path:
        of === 'service' ? service : `${service}.${of === 'host_port' ? 'containers' : 'public_endpoints'}`,
      value,
      expected: `a ${of === 'port' || of === 'host_port' ? 'port' : 'name'} other than ${holder} in ${zone}`,
    })),
  );
  issues.push(...defaultServiceIssues(wanted, held));
  if (issues.length > 0) throw new InvalidInput(`services in ${zone}`, issues);
}

function defaultServiceIssues(wanted: ClaimsByService, held: ClaimsByService): InputIssue[] {
  const defaultsIn = (services: ClaimsByService): string[] =>
    Object.keys(services).filter((service) => services[service]?.proxy?.isDefault);
  const [holder] = [...defaultsIn(held), ...defaultsIn(wanted)];
  const expected = `no value while "${holder}" is the zone's default service`;
  return defaultsIn(wanted)
    .filter((service) => service !== holder)
    .map((service) => ({ path: `${service}.router.default`, value: true, expected }));
}

/** The definitions of observed or recorded services. Services without one are left out. */
export const routingClaimsByService = (
  services: Readonly<Record<string, { readonly definition?: Claims | undefined }>>,
): ClaimsByService =>
  Object.fromEntries(
    Object.entries(services).flatMap(([name, { definition }]) => (definition ? [[name, definition]] : [])),
  );
