import { ZonewrightError } from '../../errors.ts';
import { canonicalJson, sha256Hex } from '../../hash.ts';
import { nodeName, type MachineRole } from '../../pki/facts.ts';
import type { PlannedStep } from '../../plan.ts';
import type { EtcdMembership } from '../../resources/etcd-member.ts';
import { etcdMembersOf } from '../../zone/steps/director-steps.ts';
import { machineStepIdPrefix, parseMachineName, roleOfMachine } from '../../zone/layout/machine-names.ts';
import { planExistingMachine } from '../../zone/layout/layout.ts';
import { instanceStep } from '../../zone/steps/machine-steps.ts';
import {
  assertZoneActive,
  resourceRefsByStep,
  type ManifestEntry,
  type ZoneManifest,
  type ZoneOverview,
} from '../../zone/state/zone-manifest.ts';
import { poolMembers } from '../../zone/layout/pools.ts';
import { poolBounds, poolScales } from '../../zone/spec/pool-size.ts';
import { dataVolumeStep } from '../../zone/steps/slot-steps.ts';

export interface RemoveRequest {
  /** The machine's name, e.g. `worker-2`. */
  readonly machine: string;
  /**
   * The instance to remove. It guards against removing a newer machine that has been given the same name. Absent if the
   * machine's creation never produced an instance.
   */
  readonly instanceId?: string | undefined;
  /** Also deletes pods that have no controller. */
  readonly force: boolean;
  /** Allows removing the last machine of its role. */
  readonly last: boolean;
}

/** The resources to delete for one machine. Plain JSON. */
export interface RemovePlan {
  readonly zone: string;
  readonly environment: string;
  readonly domain: string;
  readonly machine: string;
  readonly role: MachineRole;
  /** The machine's EC2 instance id, or an empty string if it has no instance. */
  readonly instanceId: string;
  /** Name of the machine's Kubernetes Node. Only set for worker nodes that have an instance. */
  readonly node?: string;
  /** The machine's etcd memberships. Only set for directors. */
  readonly members?: readonly EtcdMembership[];
  readonly force: boolean;
  readonly last: boolean;
  readonly parts: readonly { readonly step: string; readonly kind: string; readonly id: string }[];
  /** SHA-256 of the plan, which the user approves. */
  readonly hash: string;
}

/**
 * Plans the removal of one machine. Pure, so the CLI and the workflow compute the same plan.
 *
 * @param parts all manifest entries of the machine
 * @param going the entries to delete; default: all of them
 * @throws {ZonewrightError} `Conflict` if the zone is not active, has no such instance, or would lose a role's last
 *   machine
 */
export function planMachineRemoval(
  about: ZoneOverview,
  parts: readonly ManifestEntry[],
  { machine, instanceId, force, last }: RemoveRequest,
  going = parts,
): RemovePlan {
  assertZoneActive(about);
  const { zone, environment, domain } = about;
  const refuse = (why: string) =>
    new ZonewrightError('Conflict', `Cannot remove ${machine} from zone "${zone}": ${why}`);
  const { role, slot } = parseMachineName(machine) ?? {};
  if (role === undefined || slot === undefined || parts.length === 0) throw refuse('it has no such machine');
  const actualId = resourceRefsByStep(parts).get(instanceStep(machine))?.id;
  if (actualId !== instanceId)
    throw refuse(`it is EC2 instance "${actualId ?? 'none'}", expected "${instanceId ?? 'none'}"`);
  const others = about.machines.filter((other) => other !== machine && roleOfMachine(other) === role);
  if (others.length === 0 && !last) throw refuse(`it is the last ${role}`);
  // border-0 must stay: it is every machine's first DNS server, and machines read that setting only at boot.
  if (role === 'border' && slot === 0 && !last)
    throw refuse(
      'all machines use its address as their first DNS server; use "zonewright node replace" instead',
    );
  const plan = {
    zone,
    environment,
    domain,
    machine,
    role,
    instanceId: instanceId ?? '',
    ...(role === 'worker' && instanceId !== undefined ? { node: nodeName({ instanceId, role }) } : {}),
    ...(role === 'director' ? { members: etcdMembersOf(planExistingMachine(about, role, slot)) } : {}),
    force,
    last,
    parts: going.map(({ step, kind, ref }) => ({ step, kind, id: ref?.id ?? 'begun' })),
  };
  return { ...plan, hash: sha256Hex(canonicalJson({ remove: plan })) };
}

/** @throws {ZonewrightError} `Conflict` unless the approved zone file allows the automatic removal of this node */
export function assertPoolMayShrink(manifest: ZoneManifest, machine: string): void {
  const refuse = (why: string) =>
    new ZonewrightError(
      'Conflict',
      `Cannot remove ${machine} from zone "${manifest.zone}" automatically: ${why}`,
    );
  const members = poolMembers(manifest);
  const index = members.findIndex((machines) => machines.includes(machine));
  const pool = manifest.spec.workers[index];
  if (!pool || !poolScales(pool)) throw refuse('it is in no pool with "min" and "max"');
  if (members[index]!.length <= poolBounds(pool).min) throw refuse(`pool ${index} is at its minimum`);
  if (manifest.made.some(({ step }) => step === dataVolumeStep(machine)))
    throw refuse('it has a data volume');
}

/** The steps that take a node out of service before it is terminated. They are undone if the removal is aborted. */
export function drainSteps({ domain, machine, instanceId, node = '' }: RemovePlan): {
  readonly leave: readonly PlannedStep[];
  readonly off: readonly PlannedStep[];
} {
  const common = { name: `${domain}-${machine}`, role: 'worker', plan: { node, instanceId } };
  const step = (name: string) => `${machineStepIdPrefix(machine)}${name}`;
  return {
    leave: [
      {
        ...common,
        step: step('cordon'),
        kind: 'node-cordon',
        summary: `cordoning ${machine}`,
      },
      {
        ...common,
        step: step('withdrawal'),
        kind: 'node-withdrawal',
        summary: `deregistering the services on ${machine} from the routers`,
        after: [step('cordon')],
      },
    ],
    off: [
      {
        ...common,
        step: step('out-of-service'),
        kind: 'node-out-of-service',
        summary: `marking ${machine} as out of service`,
      },
    ],
  };
}
