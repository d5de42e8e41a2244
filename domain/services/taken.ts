/** Names and ports that services of one file ask for and another of them has. */
import { clashes, without, type Reach } from '../discovery/claims.ts';
import type { ServiceSpec } from './service.ts';
import { workerPortIn } from './shape.ts';

/** Who comes first has it; a service's own name is its own wherever it stands. */
export function taken(services: Readonly<Record<string, ServiceSpec>>) {
  const held = new Map<string, Reach>(Object.keys(services).map((name) => [name, { publicNames: [] }]));
  // By name or port. Comparing each service with all others would take quadratic time.
  const holders = new Map<string | number, string>();
  return Object.entries(services).flatMap(([service, spec]) => {
    const { public_endpoints: all } = spec;
    const published = all.find(({ scheme }) => scheme === 'tcp');
    const workerPort = workerPortIn(spec);
    const wanted = { publicNames: all.map(({ name }) => name), hostPort: published?.port, workerPort };
    const rivals = [service, ...claimsOf(wanted)].flatMap((claim) => [
      holders.get(claim) ?? '',
      String(claim),
    ]);
    const lost = clashes(service, wanted, only(held, rivals));
    const kept = without(wanted, lost);
    held.set(service, kept);
    for (const claim of claimsOf(kept)) if (!holders.has(claim)) holders.set(claim, service);
    return lost.map(({ of, value, holder }) => ({
      path: [service, ...(of === 'service' ? [] : placeOf(spec, of, value))],
      message: `another ${of === 'service' ? 'name ' : ''}than ${holder}`,
    }));
  });
}

const claimsOf = ({ publicNames, hostPort, workerPort }: Reach): (string | number)[] =>
  [...publicNames, hostPort, workerPort].filter((claim) => claim !== undefined);

function only(held: ReadonlyMap<string, Reach>, names: readonly string[]): Map<string, Reach> {
  const found = new Map<string, Reach>();
  for (const name of names) {
    const reach = held.get(name);
    if (reach !== undefined) found.set(name, reach);
  }
  return found;
}

function placeOf(
  { public_endpoints: all, containers }: ServiceSpec,
  of: 'name' | 'port' | 'host_port',
  value: unknown,
): readonly (string | number)[] {
  if (of === 'host_port') return ['containers', containers.findIndex((one) => one.host_port === value), of];
  const at = all.findIndex((one) => one[of] === value && (of === 'name' || one.scheme === 'tcp'));
  return ['public_endpoints', at, of];
}
