/** What a zone has for hosts that are not EC2's. */
import { InvalidInput, ZonewrightError } from '../errors.ts';
import { machineKeys } from '../machine-config.ts';
import { contains, parseCidr } from '../network/cidr.ts';
import { output, type PlannedStep } from '../plan.ts';
import { roleStep } from './access-steps.ts';
import type { Host } from '../hosts.ts';
import type { MachinePlan, ZoneLayout } from './layout.ts';
import type { ZoneManifest } from './manifest.ts';
import { ROUTE_TABLES, routeTableStep } from './network-steps.ts';

/** The steps of a worker for a host: an invitation in the place of its instance, and routes by its gateway. */
export function asHost(
  layout: ZoneLayout,
  { name, host }: MachinePlan,
  steps: readonly PlannedStep[],
): readonly PlannedStep[] {
  if (host === undefined) return steps;
  const { via, ...invited } = host;
  const common = { name: `${layout.domain}-${name}`, role: 'worker' };
  const target = via.startsWith('tgw-')
    ? { transitGatewayId: via }
    : via.startsWith('vgw-')
      ? { vpnGatewayId: via }
      : { networkInterfaceId: via };
  const routes = ROUTE_TABLES.map((table): PlannedStep => ({
    ...{ ...common, step: `machines/${name}/route-${table}`, kind: 'route' },
    summary: `routing ${host.address} to ${via} in route table ${table}`,
    plan: { routeTableId: output(routeTableStep(table)), destination: `${host.address}/32`, target },
  }));
  const prefix = {
    ...output(roleStep('worker')),
    format: machineKeys(`{}:${host.id}`, layout.facts.storePrefix).prefix,
  };
  const changed = (step: PlannedStep): PlannedStep => {
    if (step.kind === 'route') return { ...step, plan: { ...step.plan, target } };
    if (step.kind !== 'instance') return step;
    return {
      ...{ ...common, step: String(step.step), kind: 'host' },
      summary: `waiting for the host at ${host.address} to come with its token`,
      plan: { ...invited, zone: layout.zone, prefix },
      after: routes.map((route) => route.step),
    };
  };
  return [...routes, ...steps.map(changed)];
}

/** @throws {ZonewrightError} `Conflict` for a zone that takes no hosts; `InvalidInput` for an address that is not free for one */
export function mustTakeHost(
  { zone, spec: { hosts }, made }: ZoneManifest,
  role: string,
  { address }: Host,
): void {
  if (hosts === undefined || role !== 'worker')
    throw new ZonewrightError(
      'Conflict',
      `Cannot join a host to zone "${zone}": expected a worker, and a zone that was created with "hosts"`,
    );
  const refuse = (expected: string) =>
    new InvalidInput('the host', [{ path: 'address', value: address, expected }]);
  if (!contains(parseCidr(hosts.cidr), parseCidr(`${address}/32`)))
    throw refuse(`one of ${hosts.cidr}, which is "hosts.cidr" of ${zone}`);
  const other = made.find(({ kind, ref }) => kind === 'route' && ref?.id.endsWith(`/${address}/32`));
  if (other !== undefined) throw refuse(`another than that of ${other.step.split('/')[1]}`);
}
