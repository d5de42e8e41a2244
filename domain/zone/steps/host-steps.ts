/** Adapts the steps of EC2 machines to hosts outside EC2, which are not launched but present a one-time token. */
import type { ExternalHost, GenesisHost } from '../../hosts.ts';
import { zoneStoreKeysOfMachine } from '../../machine-config.ts';
import { output, type PlannedStep } from '../../plan.ts';
import { machinesWithRole, type MachinePlan, type ZoneLayout } from '../layout/layout.ts';
import { iamRoleStep } from './access-steps.ts';
import { certificatesStep, instanceStep } from './machine-steps.ts';
import { ROUTE_TABLES, routeTableStep } from './network-steps.ts';
import { routeTargetOf } from '../../resources/route.ts';

/** Adapts a worker node's steps: they wait for the host, and route its traffic through its gateway. */
export function asWorkerHost(
  layout: ZoneLayout,
  machine: MachinePlan,
  { via, ...host }: ExternalHost,
  steps: readonly PlannedStep[],
): PlannedStep[] {
  const { name, role } = machine;
  const target = routeTargetOf(via);
  const routes = ROUTE_TABLES.map((table): PlannedStep => ({
    name: `${layout.domain}-${name}`,
    role,
    step: `machines/${name}/route-${table}`,
    kind: 'route',
    summary: `routing ${host.address} to ${via} in route table ${table}`,
    plan: { routeTableId: output(routeTableStep(table)), destination: `${host.address}/32`, target },
  }));
  const changed = (step: PlannedStep): PlannedStep => {
    if (step.kind === 'route') return { ...step, plan: { ...step.plan, target } };
    if (step.kind !== 'instance') return step;
    return invitation(layout, machine, host, {
      summary: `waiting for the host at ${host.address} to run its join script`,
      after: routes.map((route) => route.step),
    });
  };
  return [...routes, ...steps.map(changed)];
}

/**
 * Adapts the machine steps of a new zone to its genesis host, if it has one. The borders come first, because they relay
 * the host's token. The worker nodes come last: they would time out while the zone waits for the host.
 */
export function withGenesisHost(layout: ZoneLayout, steps: readonly PlannedStep[]): readonly PlannedStep[] {
  const machine = machinesWithRole(layout, 'director').find(({ host }) => host !== undefined);
  if (machine?.host === undefined) return steps;
  const arrival = invitation(layout, machine, machine.host, {
    summary: `waiting for the host at ${machine.privateIp} to run its genesis script`,
    after: machinesWithRole(layout, 'border').map(({ name }) => certificatesStep(name)),
  });
  return steps.map((step) => {
    if (step.step === arrival.step) return arrival;
    const waits = step.kind === 'instance' && step.role === 'worker';
    return waits ? { ...step, after: [...(step.after ?? []), arrival.step] } : step;
  });
}

/** The step that takes the place of a machine's instance step, under the same id. */
const invitation = (
  { zone, domain, facts }: ZoneLayout,
  { name, role }: MachinePlan,
  host: GenesisHost,
  { summary, after }: { readonly summary: string; readonly after: string[] },
): PlannedStep => ({
  name: `${domain}-${name}`,
  role,
  step: String(instanceStep(name)),
  kind: 'host',
  summary,
  plan: {
    ...host,
    zone,
    prefix: {
      ...output(iamRoleStep(role)),
      format: zoneStoreKeysOfMachine(`{}:${host.id}`, facts.storePrefix).prefix,
    },
  },
  after,
});
