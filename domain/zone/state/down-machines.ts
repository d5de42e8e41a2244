/** Judges from EC2's and a border's reports which machines are down. The zone watch and its repairs use the same judgement. */
import { roleOfMachine } from '../layout/machine-names.ts';
import type { MachineRole } from '../../pki/facts.ts';
import {
  canListNodes,
  FAILURE_DETECTORS,
  truncateDownMachineList,
  type ClusterComponentName,
  type ClusterHealth,
  type FailureDetector,
} from './health.ts';
import { UNRESPONSIVE_STATE, type DownMachine, type MachineStates } from './witnesses.ts';

/** A new machine that has no certificates, or that has never passed its health check in a role that has no other. */
export const NEVER_CAME_UP_STATE = 'not up since its launch';
export const NOT_BACK_STATE = 'not back since its restart';
/** A new border routes nothing until it is in service discovery. */
export const UNREGISTERED_STATE = 'not in service discovery';
/** A restore that was kept half way has stopped this director. Started again, it would serve the old data beside the restored. */
export const SUPERSEDED_STATE = 'off, while another etcd serves';

/** A machine that is down, or that one source reports as unresponsive. */
export type Suspect = Omit<DownMachine, 'since'>;

export const roleOf = ({ machine }: Pick<Suspect, 'machine'>): MachineRole =>
  roleOfMachine(machine) ?? 'worker';

/** A running machine is down only if two sources report it, since one source may be wrong or cut off itself. */
export const isDown = ({ state, witnesses = [] }: Suspect): boolean =>
  state !== UNRESPONSIVE_STATE || witnesses.length >= 2;

/** The EC2 machines of a role that should exist. */
export const machinesOfRole = ({ names = {} }: MachineStates, role: MachineRole): string[] =>
  Object.values(names).filter((machine) => roleOf({ machine }) === role);

/** How many machines of a role the zone lacks in order to work: one border, a majority of the directors, or one worker node. */
export function shortfallOf(seen: MachineStates, suspects: readonly Suspect[], role: MachineRole): number {
  const { length } = machinesOfRole(seen, role);
  const down = suspects.filter((one) => roleOf(one) === role && isDown(one)).length;
  return length === 0 ? 0 : (role === 'director' ? Math.floor(length / 2) + 1 : 1) - (length - down);
}

/** True if the zone does not answer, has no API, or lacks the machines of a role. */
export const isOutage = (
  seen: MachineStates,
  suspects: readonly Suspect[],
  health: ClusterHealth | undefined,
): boolean =>
  health === undefined ||
  !canListNodes(health) ||
  ['border', 'worker'].some((role) => shortfallOf(seen, suspects, role as MachineRole) > 0);

/**
 * @param health `undefined` if no border answers
 * @param restarted the ids of the instances that did not come back from a restart
 */
export function findSuspects(
  seen: MachineStates,
  health: ClusterHealth | undefined,
  restarted: readonly string[] = [],
): Suspect[] {
  const { off, names = {}, soleRepairs = {}, unproven = [], unregistered = [], uncertified = [] } = seen;
  const running = Object.entries(names).filter(([id]) => !off.some(({ instanceId }) => instanceId === id));
  const reported = running.flatMap(([instanceId, machine]): Suspect[] => {
    const mayHaveFailed = restarted.includes(instanceId) || unproven.includes(machine);
    const witnesses = witnessesOf({ instanceId, machine }, seen, health, mayHaveFailed);
    // The zone manifest may have missed the certificates. A director then works, but a border is not registered.
    if (uncertified.includes(machine) && (witnesses.length > 0 || roleOf({ machine }) === 'border'))
      return [
        { machine, instanceId, state: NEVER_CAME_UP_STATE, ...(witnesses.length > 0 && { witnesses }) },
      ];
    if (witnesses.length > 0)
      return [
        {
          machine,
          instanceId,
          state: restarted.includes(instanceId) ? NOT_BACK_STATE : UNRESPONSIVE_STATE,
          witnesses,
        },
      ];
    return unregistered.includes(machine) ? [{ machine, instanceId, state: UNREGISTERED_STATE }] : [];
  });
  const all = [...off, ...reported];
  const judged = all.map((one) => ({
    ...one,
    state: stateAmong(one, all, seen, health),
    ...(one.instanceId in soleRepairs && { soleRepair: soleRepairs[one.instanceId] }),
  }));
  const rank = (one: Suspect): number => Number(roleOf(one) === 'worker') * 2 + Number(!isDown(one));
  return truncateDownMachineList(judged.toSorted((a, b) => rank(a) - rank(b)));
}

function witnessesOf(
  { instanceId, machine }: Pick<Suspect, 'instanceId' | 'machine'>,
  seen: MachineStates,
  health: ClusterHealth | undefined,
  mayHaveFailed: boolean,
): FailureDetector[] {
  const isImpaired = seen.impaired?.includes(instanceId) === true;
  const isUnreadyIn = (layer: ClusterComponentName, name: string): boolean =>
    health?.layers.some(
      (one) => one.layer === layer && one.problems.some((text) => text.startsWith(`${name}: `)),
    ) === true;
  // Without a quorum no API server is ready, which says nothing about a director that passes EC2's checks.
  const others = machinesOfRole(seen, 'director').filter((name) => name !== machine);
  const isOwnFault =
    isImpaired || others.length === 0 || others.some((name) => !isUnreadyIn('API server', name));
  // Kubernetes may never have heard of a new node that takes over a data volume.
  const isUnadmitted = roleOf({ machine }) === 'worker' && seen.unproven?.includes(machine) === true;
  // A machine whose disk has stalled still answers from memory. It only stops being ready.
  const confirms: Partial<Record<FailureDetector, boolean>> = {
    border: {
      border: health === undefined,
      director: isUnreadyIn('API server', machine) && isOwnFault,
      worker: false,
    }[roleOf({ machine })],
    Kubernetes:
      isUnadmitted || (isUnreadyIn('kubelets', machine) && !health?.silent.border?.includes(instanceId)),
  };
  return FAILURE_DETECTORS.filter((source) =>
    source === 'EC2'
      ? isImpaired
      : health?.silent[source]?.includes(instanceId) === true ||
        ((isImpaired || mayHaveFailed) && confirms[source]),
  );
}

/** The states that depend on the other machines of the role. */
function stateAmong(
  one: Suspect,
  all: readonly Suspect[],
  seen: MachineStates,
  health: ClusterHealth | undefined,
): string {
  const role = roleOf(one);
  if (health && canListNodes(health) && isSuperseded(one, all, seen)) return SUPERSEDED_STATE;
  const isNew = one.state === UNRESPONSIVE_STATE && seen.unproven?.includes(one.machine) === true;
  if (!isNew || one.witnesses?.every((source) => source === 'EC2')) return one.state;
  // While other directors are missing too, a new director cannot be ready.
  const asIfDown = all.map((other) => (other === one ? { ...one, state: NEVER_CAME_UP_STATE } : other));
  return shortfallOf(seen, asIfDown, role) === 1 ? NEVER_CAME_UP_STATE : one.state;
}

/** If the API answers although most directors are down, another etcd serves it. A director without certificates has no vote. */
function isSuperseded(one: Suspect, all: readonly Suspect[], seen: MachineStates): boolean {
  const voters = machinesOfRole(seen, 'director').filter((machine) => !seen.uncertified?.includes(machine));
  const down = all.filter((other) => voters.includes(other.machine) && isDown(other));
  return down.includes(one) && 2 * down.length >= voters.length && down.length < voters.length;
}
