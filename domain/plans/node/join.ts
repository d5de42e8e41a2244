import { InvalidInput, ZonewrightError } from '../../errors.ts';
import type { ExternalHost } from '../../hosts.ts';
import { cidrContains, parseCidr } from '../../network/cidr.ts';
import type { JoiningRole } from '../../pki/facts.ts';
import { hashPlan } from '../hash.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import { asWorkerHost } from '../../zone/steps/host-steps.ts';
import { joiningDirectorConfig, withEtcdMemberSteps } from '../../zone/steps/director-steps.ts';
import { chooseWorkerPool, chooseMachineSlot, chooseSlotInPool } from './join-slot.ts';
import { inheritLabels } from './label.ts';
import {
  machinesWithRole,
  zoneLayoutWithMachines,
  planExistingMachine,
  planExternalHost,
  planMachineInSlot,
  type MachinePlan,
  type ZoneLayout,
} from '../../zone/layout/layout.ts';
import { machineStepIdPrefix, parseMachineName } from '../../zone/layout/machine-names.ts';
import { provenSettingsFor } from '../../zone/layout/proven-settings.ts';
import { certificatesStep, machineSteps, type RenderUserData } from '../../zone/steps/machine-steps.ts';
import {
  zoneOverview,
  assertZoneActive,
  resourceRefsByStep,
  type ManifestEntry,
  type ResourceRef,
  type ZoneOverview,
  type ZoneManifest,
} from '../../zone/state/zone-manifest.ts';
import { borderAddressSteps } from '../../zone/steps/network-steps.ts';
import { withKubernetesNodeStep } from '../../zone/steps/node-step.ts';
import { withZoneTags } from '../../zone/steps/tagged-steps.ts';
import { softwareOfJoiningMachine } from '../../zone/state/kubernetes-versions.ts';
import { requireExistingResources } from '../../zone/state/used-by.ts';

export interface JoinRequest {
  readonly role: JoiningRole;
  /** The new machine's name, e.g. `worker-2`. Default: the lowest unused number for its role. */
  readonly machine?: string | undefined;
  /** Index of the node pool in `spec.workers`. Required if the zone has several pools. */
  readonly pool?: number | undefined;
  /** Set if the machine is outside EC2. */
  readonly host?: ExternalHost | undefined;
  /** Labels of the worker node that is being replaced. The new node inherits those that users set. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** Machines that will join earlier, whose names are therefore taken. */
  readonly joiningFirst?: readonly string[];
  /** Avoids an image and settings that no such machine has worked with: see `proven-settings.ts`. */
  readonly provenSettings?: true | undefined;
  /** The instance whose settings the given zone manifest has, if these are not the recorded ones. */
  readonly settingsOf?: string | undefined;
}

/** The resources to create for one joining machine. Plain JSON. */
export interface JoinPlan {
  readonly zone: string;
  readonly environment: string;
  readonly domain: string;
  readonly machine: MachinePlan;
  readonly imageId: string;
  readonly steps: readonly PlannedStep[];
  /** The existing resources that the steps use, by step id. */
  readonly uses: Readonly<Record<string, ResourceRef>>;
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/** The steps of a join, before the existing resources that they use have been looked up. */
export interface JoinSteps {
  readonly layout: ZoneLayout;
  readonly machine: MachinePlan;
  readonly steps: readonly PlannedStep[];
  /** Ids of the steps that created the existing resources on which the join depends. */
  readonly needs: readonly string[];
}

/**
 * Plans the steps that add one machine to an existing zone.
 *
 * @param userDataOf renders the machine's user data: `nodeUserData` of `machine/`
 * @throws {ZonewrightError} `Conflict` if the zone is not active or has no free slot; `InvalidInput` for a bad request
 */
export function joinSteps(about: ZoneOverview, request: JoinRequest, userDataOf: RenderUserData): JoinSteps {
  assertZoneActive(about);
  const { facts, zone } = about;
  const { spec, imageId } = softwareOfJoiningMachine(about, request);
  if (facts === undefined) {
    throw new ZonewrightError(
      'Conflict',
      `Cannot join a machine to zone "${zone}": its zone manifest does not record the AMI and the S3 bucket of the zone (no "facts" field), because an earlier version of zonewright created it`,
    );
  }
  const { role, host } = request;
  const pool = role === 'worker' && !host ? chooseWorkerPool(about, request.pool) : undefined;
  const slot =
    pool === undefined
      ? chooseMachineSlot(about, role, request.machine)
      : chooseSlotInPool(about, pool, request.machine);
  const placed = host ? planExternalHost(spec, slot, host) : planMachineInSlot(spec, role, slot, pool);
  const machine =
    request.labels === undefined
      ? placed
      : { ...placed, labels: inheritLabels(request.labels, placed.labels) };
  const others = about.machines.flatMap((name) => parseMachineName(name) ?? []);
  const layout = zoneLayoutWithMachines(spec, { ...facts, imageId }, [
    ...others
      .filter((one) => one.role !== 'worker')
      .map((one) => planExistingMachine(about, one.role, one.slot)),
    machine,
  ]);
  const prefix = machineStepIdPrefix(machine.name);
  const own = machineSteps(layout, (config) =>
    userDataOf(role === 'director' ? joiningDirectorConfig(config) : config),
  )
    .filter(({ step }) => step.startsWith(prefix))
    .map((step) => withSettingsOf(step, request.settingsOf));
  const steps = { worker: withKubernetesNodeStep, director: withEtcdMemberSteps, border: withAddress }[role](
    layout,
    machine,
    host ? asWorkerHost(layout, machine, host, own) : own,
  );
  const made = new Set(steps.map(({ step }) => step));
  const needs = [...new Set(steps.flatMap(dependenciesOf))].filter((step) => !made.has(step)).toSorted();
  return { layout, machine, steps: withZoneTags(layout, steps), needs };
}

/** Makes the zone manifest record that the new instance has the settings of another. */
export const withSettingsOf = (step: PlannedStep, settingsOf: string | undefined): PlannedStep =>
  step.kind === 'instance' && settingsOf ? { ...step, plan: { ...step.plan, settingsOf } } : step;

/**
 * Builds the final join plan by adding references to the existing resources that its steps use.
 *
 * @param parts manifest entries, including at least those in `needs`
 * @throws {ZonewrightError} `Conflict` if the zone lacks a needed resource
 */
export function buildFinalJoinPlan(join: JoinSteps, parts: readonly ManifestEntry[]): JoinPlan {
  const { layout, machine, steps, needs } = withoutUnfinishedMachines(join, parts);
  const { zone, domain, spec, facts } = layout;
  const uses = requireExistingResources(steps, needs, parts, `Cannot join ${machine.name} to zone "${zone}"`);
  const plan = {
    zone,
    environment: spec.environment.domain,
    domain,
    machine,
    imageId: facts.imageId,
    steps,
    uses,
  };
  return { ...plan, hash: hashPlan({ join: plan }) };
}

/**
 * A worker node needs a working director and border, but not one whose own join is unfinished or has failed. A border needs
 * neither, because the repair of the others needs a border.
 */
function withoutUnfinishedMachines(join: JoinSteps, parts: readonly ManifestEntry[]): JoinSteps {
  if (join.machine.role === 'director') return join;
  const refs = resourceRefsByStep(parts);
  const unfinished = (['director', 'border'] as const).flatMap((role): string[] => {
    const all = machinesWithRole(join.layout, role).map(({ name }) => certificatesStep(name));
    const missing = all.filter((step) => !refs.has(step) && step !== certificatesStep(join.machine.name));
    return join.machine.role === 'border' || missing.length < all.length ? missing : [];
  });
  const isNeeded = (step: string): boolean => !unfinished.includes(step);
  return {
    ...join,
    steps: join.steps.map((step) => (step.after ? { ...step, after: step.after.filter(isNeeded) } : step)),
    needs: join.needs.filter(isNeeded),
  };
}

/** Plans the join of one machine. */
export function planJoin(manifest: ZoneManifest, request: JoinRequest, userDataOf: RenderUserData): JoinPlan {
  if (request.host) mustAcceptHost(manifest, request.role, request.host);
  const proven = request.provenSettings && !request.host ? provenSettingsFor(manifest, request) : undefined;
  const about = zoneOverview(proven?.manifest ?? manifest);
  const machines = [...about.machines, ...(request.joiningFirst ?? [])];
  const wanted = proven ? { ...request, settingsOf: proven.settingsOf } : request;
  return buildFinalJoinPlan(joinSteps({ ...about, machines }, wanted, userDataOf), manifest.made);
}

const withAddress = (layout: ZoneLayout, machine: MachinePlan, steps: readonly PlannedStep[]) => [
  ...borderAddressSteps({ ...layout, machines: [machine] }),
  ...steps,
];

/** @throws {ZonewrightError} `Conflict` if the zone accepts no hosts; `InvalidInput` if the address is not available */
function mustAcceptHost(
  { zone, spec: { hosts }, made }: ZoneManifest,
  role: string,
  { address }: ExternalHost,
): void {
  if (hosts === undefined || role !== 'worker')
    throw new ZonewrightError(
      'Conflict',
      `Cannot join a non-EC2 host to zone "${zone}": it can join only as a worker node, and only if the zone was created with "hosts" in its zone file`,
    );
  const refuse = (expected: string) =>
    new InvalidInput('the host', [{ path: 'address', value: address, expected }]);
  if (!cidrContains(parseCidr(hosts.cidr), parseCidr(`${address}/32`)))
    throw refuse(`an address in ${hosts.cidr}, the "hosts.cidr" of ${zone}`);
  const other = made.find(
    ({ kind, ref }) =>
      (kind === 'route' && ref?.id.endsWith(`/${address}/32`)) ||
      (kind === 'host' && ref?.['privateIp'] === address),
  );
  if (other !== undefined)
    throw refuse(`an unused IP address: this address belongs to ${other.step.split('/')[1]}`);
}
