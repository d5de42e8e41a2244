/** The next step for one machine that is down or is to be retired. The least destructive step that can help comes first. */
import { DAY } from '../../durations.ts';
import type { AutomaticRepair } from '../../automatic-repair.ts';
import { truncate } from '../../text/truncate.ts';
import {
  isDown,
  machinesOfRole,
  NEVER_CAME_UP_STATE,
  NOT_BACK_STATE,
  roleOf,
  shortfallOf,
  SUPERSEDED_STATE,
  UNREGISTERED_STATE,
} from '../state/down-machines.ts';
import { canListNodes, type ClusterHealth } from '../state/health.ts';
import { dataLostWithNode, type NodeData } from '../state/node-data.ts';
import {
  NO_INSTANCE_STATE,
  outageReason,
  UNRESPONSIVE_STATE,
  VACANT_STATE,
  type DownMachine,
  type MachineStates,
} from '../state/witnesses.ts';
import { neverSeenWorking } from './lasting-facts.ts';
import {
  attemptsOf,
  QUESTION_BETWEEN_STARTS_MS,
  RESTART_MEMORY_MS,
  withinADay,
  type Attempts,
  type Repair,
  type RepairMemory,
} from './repair-attempts.ts';
import type { AutoReplaceRules } from './watch.ts';

/** A zone as it is now. */
export interface ZoneNow {
  readonly rules: AutoReplaceRules;
  readonly seen: MachineStates;
  /** Absent if no border answers. */
  readonly health: ClusterHealth | undefined;
  /** The machines that are down or that one source reports, each with the time when that began. */
  readonly suspects: readonly DownMachine[];
  /** The data on worker nodes, by instance id, as far as it has been looked up. */
  readonly data: ReadonlyMap<string, readonly NodeData[]>;
  /** The operations that the watch has started and that are still open. */
  readonly open: readonly Repair[];
  readonly memory: RepairMemory;
  /** When the maintenance window opens, which is in the past while it is open. */
  readonly windowOpensAt?: number | undefined;
  readonly now: number;
}

/** Why a machine gets no operation now. */
export interface Wait {
  readonly off: DownMachine;
  readonly because: string;
  /** Set if the data on the worker node has to be looked up first. */
  readonly needsData?: true;
}

export const hasApi = ({ health }: ZoneNow): boolean => health !== undefined && canListNodes(health);

const isStopped = ({ state }: DownMachine): boolean => state === 'stopped' || state === 'stopping';
const hasDisks = ({ state }: DownMachine): boolean =>
  !['terminated', 'shutting-down', NO_INSTANCE_STATE, VACANT_STATE].includes(state);
const hasVolume = ({ seen }: ZoneNow, { machine }: DownMachine): boolean =>
  seen.withVolume?.includes(machine) === true;

function lastRestart({ memory, now }: ZoneNow, off: DownMachine): Attempts['restart'] {
  const { restart } = attemptsOf(memory, off);
  return restart && !restart.isPlanned && now - restart.at < RESTART_MEMORY_MS ? restart : undefined;
}

export function nextRepairStep(zone: ZoneNow, off: DownMachine): Repair | Wait {
  const role = roleOf(off);
  const shortfall = shortfallOf(zone.seen, zone.suspects, role);
  // A node that has not finished its join runs no pod, and after a terminate it never will.
  const joining = (role === 'worker' ? (zone.seen.unadmitted ?? []) : []).filter(
    (machine) => !zone.suspects.some((one) => one.machine === machine && isDown(one)),
  );
  const { shortages, misses } = attemptsOf(zone.memory, off);
  const facts: AutomaticRepair = {
    afterMs: zone.rules.afterMs,
    shortages,
    misses,
    ...((shortfall + joining.length > 0 || (role === 'director' && !hasApi(zone))) && { isNeeded: true }),
    ...(shortfall > 1 && { isUnchecked: true }),
    ...(off.state === NOT_BACK_STATE && { wasRestarted: true }),
  };
  if (off.state === SUPERSEDED_STATE)
    return { off, because: `${off.machine} is left to the restore that has stopped it` };
  const missing = missingForCheck(zone, off);
  if (missing === undefined) return stepFor(zone, off, facts);
  // The zone may not be answering because of this very machine, and starting it can do no harm.
  const waitsForRepair = zone.suspects.some(
    (one) => isDown(one) && roleOf(one) !== 'worker' && roleOf(one) !== role,
  );
  if (isStopped(off) && shortfall > 0 && !waitsForRepair)
    return { off, step: 'restart', facts: { ...facts, isUnchecked: true } };
  return { off, because: `${off.machine} is repaired once ${missing} answers` };
}

/** A border checks every other machine, and everything but a border's machine needs the API or etcd. */
function missingForCheck(zone: ZoneNow, off: DownMachine): string | undefined {
  const role = roleOf(off);
  if (role === 'border' && off.state !== UNREGISTERED_STATE) return undefined;
  if (zone.health === undefined) return 'a border';
  return hasApi(zone) || (role === 'director' && off.state !== VACANT_STATE) ? undefined : 'an API server';
}

function stepFor(zone: ZoneNow, off: DownMachine, facts: AutomaticRepair): Repair | Wait {
  if (off.state === VACANT_STATE) return { off, step: 'rejoin', facts };
  if (off.state === UNREGISTERED_STATE)
    return { off, step: 'register', facts: { ...facts, onlyRegisters: true } };
  const worksWithoutIt = roleOf(off) === 'director' ? hasApi(zone) : !facts.isNeeded;
  if (off.state === NEVER_CAME_UP_STATE && worksWithoutIt)
    return {
      off,
      step: 'replace',
      doubt: 'an operation may still be waiting for it, or have kept it for you',
      facts,
    };
  const outage = outageReason({ ...zone.seen, off: zone.suspects });
  // The cause may be the network or a setting. Pods then still serve, and would not come back from a restart.
  const doubt = off.state === UNRESPONSIVE_STATE && !off.witnesses?.includes('EC2') ? outage : undefined;
  const mayRestart = hasDisks(off) && doubt === undefined;
  const restart: Repair = { off, step: 'restart', facts };
  const isPrecious =
    facts.isNeeded === true || outage !== undefined || (roleOf(off) === 'worker' && hasVolume(zone, off));
  if (roleOf(off) === 'director' && facts.isNeeded && !hasVolume(zone, off))
    return hasDisks(off) && isWorthRestarting(zone, off, true)
      ? restart
      : restoreOrWait(zone, off, facts, outage);
  const isFirstStep = mayRestart && isPrecious && off.state !== NEVER_CAME_UP_STATE;
  if (isFirstStep && lastRestart(zone, off) === undefined) return restart;
  const data = dataOf(zone, off);
  if (data === undefined) return waitForData(off);
  const lost = dataLostWithNode(data, hasVolume(zone, off));
  if ((isFirstStep || (mayRestart && data.length > 0)) && isWorthRestarting(zone, off, lost.length > 0))
    return restart;
  // The machine may come back with its availability zone, and the zone works without it.
  const next = replacement(
    zone,
    off,
    facts,
    lost,
    doubt ?? (hasDisks(off) && !facts.isNeeded ? outage : undefined),
  );
  return next.doubt && triesStartAgain(zone, off, facts) ? restart : next;
}

/** A start needs no answer, and capacity may be back at any time. For a machine that the zone needs, starts and questions take turns. */
function triesStartAgain(zone: ZoneNow, off: DownMachine, { isNeeded }: AutomaticRepair): boolean {
  const restart = lastRestart(zone, off);
  if (!isStopped(off) || restart?.result !== 'no capacity') return false;
  return !isNeeded || zone.now - restart.at >= QUESTION_BETWEEN_STARTS_MS;
}

/** Returns `undefined` if it is not known yet. */
const dataOf = (zone: ZoneNow, off: DownMachine): readonly NodeData[] | undefined =>
  roleOf(off) === 'worker' && hasDisks(off) ? zone.data.get(off.instanceId) : [];

const waitForData = (off: DownMachine): Wait => ({
  off,
  because: `it is not known yet whether ${off.machine} holds data`,
  needsData: true,
});

/** @param isIrreplaceable true if only a user may take the next step */
function isWorthRestarting(zone: ZoneNow, off: DownMachine, isIrreplaceable: boolean): boolean {
  const { result, isRepeat } = lastRestart(zone, off) ?? {};
  if (result === undefined) return true;
  if (isIrreplaceable && (result !== 'no help' || (isStopped(off) && !isRepeat))) return true;
  // A replacement in the same slot needs the same capacity, and would give up the machine first.
  if (result === 'no capacity') return roleOf(off) !== 'worker' || hasVolume(zone, off);
  return result === 'worked' && isStopped(off);
}

function replacement(
  zone: ZoneNow,
  off: DownMachine,
  facts: AutomaticRepair,
  lost: readonly string[],
  doubt?: string,
): Repair {
  if (lost.length > 0) {
    const loss = truncate(`its disks may hold the only copy of ${lost.join(', ')}`, 300);
    return { off, step: 'replace', doubt: loss, facts: { ...facts, deletes: [...lost] } };
  }
  const counts = ![NO_INSTANCE_STATE, NEVER_CAME_UP_STATE].includes(off.state);
  return {
    off,
    step: 'replace',
    counts,
    doubt: doubt ?? (counts && !facts.isRetirement ? limitReached(zone, off) : undefined),
    facts,
  };
}

function limitReached({ memory, open, rules, now }: ZoneNow, off: DownMachine): string | undefined {
  const isUncounted = (one: DownMachine): boolean => attemptsOf(memory, one).isCounted !== true;
  const running = open.filter(
    (one) => one.counts && !one.doubt && !one.facts.isRetirement && isUncounted(one.off),
  );
  if (!isUncounted(off) || running.some((one) => one.off.machine === off.machine)) return undefined;
  const used = withinADay(memory.done, now).length + running.length;
  return used < rules.most
    ? undefined
    : `${used === 1 ? '1 machine was' : `${used} machines were`} replaced within a day`;
}

/** A director without an etcd volume can be replaced only while etcd has a quorum. */
function restoreOrWait(
  zone: ZoneNow,
  off: DownMachine,
  facts: AutomaticRepair,
  outage: string | undefined,
): Repair | Wait {
  const { seen, suspects, memory, now } = zone;
  const isLost = (one: DownMachine): boolean =>
    roleOf(one) === 'director' &&
    !hasVolume(zone, one) &&
    (!hasDisks(one) || (isDown(one) && !isWorthRestarting(zone, one, true)));
  const lost = suspects.filter(isLost);
  // A director that was still joining has no vote.
  const joining = neverSeenWorking(memory, seen, now).filter(
    (machine) => roleOf({ machine }) === 'director' && !lost.some((one) => one.machine === machine),
  );
  if (shortfallOf(seen, lost, 'director') + joining.length <= 0 || lost[0] !== off)
    return { off, because: `${off.machine} is replaced once etcd has a quorum` };
  const isAllowed = seen.mayRestore === true && seen.lostDirector === off.instanceId;
  const isRepeated = memory.restoredAt !== undefined && now - Date.parse(memory.restoredAt) < DAY;
  const doubt = !isAllowed
    ? 'everything that was written since the backup is lost'
    : isRepeated
      ? `a restore was already started at ${memory.restoredAt}`
      : (outage ?? limitReached(zone, off));
  return { off, step: 'restore', counts: true, doubt, facts };
}

/** EC2 starts a stopped instance on other hardware, which ends its retirement and keeps its disks. */
export function nextRetirementStep(zone: ZoneNow, off: DownMachine): Repair | Wait {
  const { shortages, misses, restart } = attemptsOf(zone.memory, off);
  const facts: AutomaticRepair = { afterMs: zone.rules.afterMs, shortages, misses, isRetirement: true };
  if (restart && zone.now - restart.at < RESTART_MEMORY_MS)
    return { off, because: `${off.machine} was restarted, and EC2 still lists its retirement` };
  const data = dataOf(zone, off);
  if (data === undefined) return waitForData(off);
  const role = roleOf(off);
  const keepsItsSlot = role === 'border' || hasVolume(zone, off);
  const isPrecious =
    data.length > 0 || (keepsItsSlot && (role === 'worker' || machinesOfRole(zone.seen, role).length === 1));
  if (isPrecious && restart === undefined) return { off, step: 'restart', counts: true, facts };
  return replacement(zone, off, facts, dataLostWithNode(data, hasVolume(zone, off)));
}
