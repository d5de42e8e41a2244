import { clashes, type Reach } from '../../discovery/claims.ts';
import { InvalidInput } from '../../errors.ts';

/**
 * A name or port goes from one service to another in two steps, given up and then taken: in between routers would have
 * to choose.
 *
 * @param wanted how services shall be reached
 * @param held how those of the zone are reached now, wherever they were written down
 * @throws {InvalidInput} naming what somebody else has
 */
export function mustBeFree(
  zone: string,
  wanted: Readonly<Record<string, Reach>>,
  held: Readonly<Record<string, Reach>>,
): void {
  const all = new Map(Object.entries(held));
  const issues = Object.entries(wanted).flatMap(([service, reach]) =>
    clashes(service, reach, all).map(({ of, value, holder }) => ({
      path:
        of === 'service' ? service : `${service}.${of === 'host_port' ? 'containers' : 'public_endpoints'}`,
      value,
      expected: `another ${of === 'port' || of === 'host_port' ? 'port' : 'name'} than ${holder}, which ${zone} has`,
    })),
  );
  if (issues.length > 0) throw new InvalidInput(`services in ${zone}`, issues);
}

/** How services that were looked up or recorded are reached; one that is not has nothing. */
export const definitionsOf = (
  services: Readonly<Record<string, { readonly definition?: Reach | undefined }>>,
): Record<string, Reach> =>
  Object.fromEntries(
    Object.entries(services).flatMap(([name, { definition }]) => (definition ? [[name, definition]] : [])),
  );
