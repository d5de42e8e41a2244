/** The rules of the zone watch before 0.7.0. Its open runs and their replacements replay with them. */
import { DAY, formatDuration } from '../durations.ts';
import type { AutoReplaceRules } from '../zone/automation/watch.ts';
import { FAILURE_DETECTORS, truncateDownMachineList, type ClusterHealth } from '../zone/state/health.ts';
import {
  NO_INSTANCE_STATE,
  outageReason,
  UNRESPONSIVE_STATE,
  type DownMachine,
  type MachineStates,
} from '../zone/state/witnesses.ts';

/**
 * The machines that are stopped, or that at least one source reports as unresponsive.
 *
 * @param health `undefined` if the zone's Temporal worker is not responding
 */
export function findDownMachines(
  { off, names = {}, impaired = [], soleRepairs = {} }: MachineStates,
  health: ClusterHealth | undefined,
): MachineStates['off'] {
  const reports = { ...health?.silent, EC2: impaired };
  const repairOf = (id: string): Pick<DownMachine, 'soleRepair'> =>
    id in soleRepairs ? { soleRepair: soleRepairs[id] } : {};
  const silent = Object.entries(names).flatMap(([instanceId, machine]) => {
    const witnesses = FAILURE_DETECTORS.filter((witness) => reports[witness]?.includes(instanceId));
    const isOff = off.some((one) => one.instanceId === instanceId);
    return isOff || witnesses.length === 0
      ? []
      : [{ machine, instanceId, state: UNRESPONSIVE_STATE, witnesses, ...repairOf(instanceId) }];
  });
  return truncateDownMachineList([
    ...off.map((one) => ({ ...one, ...repairOf(one.instanceId) })),
    ...silent.filter(isConfirmedDown),
    ...silent.filter((one) => !isConfirmedDown(one)),
  ]);
}

/**
 * Whether a machine counts as down. If it is running, two sources must report it, since one might itself be cut off.
 */
export const isConfirmedDown = (one: MachineStates['off'][number]): boolean =>
  one.state !== UNRESPONSIVE_STATE || (one.witnesses ?? []).length >= 2 || isSoleAndImpaired(one);

/** The other sources fail with the only border or director, so EC2's status checks are enough for these machines. */
export const isSoleAndImpaired = ({ soleRepair, witnesses = [] }: MachineStates['off'][number]): boolean =>
  soleRepair !== undefined && witnesses.includes('EC2');

/**
 * The machines that are down now, each with the time when it was first seen down.
 *
 * @param at the current time, ISO 8601
 */
export const mergeDownMachineObservations = (
  before: readonly DownMachine[],
  { off: now }: Pick<MachineStates, 'off'>,
  at: string,
): DownMachine[] =>
  now.map((one) => ({
    ...one,
    since: before.find(({ instanceId }) => instanceId === one.instanceId)?.since ?? at,
  }));

export interface ReplacementDecision {
  readonly replace?: DownMachine;
  /** A down machine whose replacement needs a user's approval. */
  readonly ask?: DownMachine;
  /** Why a machine that is down is not replaced automatically now. */
  readonly because?: string;
  /** When to evaluate the decision again even if nothing changes, in milliseconds from now. */
  readonly againMs?: number;
}

interface Observation extends Pick<MachineStates, 'machines' | 'names' | 'lostDirector' | 'retiring'> {
  readonly off: readonly DownMachine[];
  /**
   * True if no API server is reachable. An unresponsive machine might then be healthy but behind a network partition.
   */
  readonly isBlind?: boolean;
}

/**
 * Decides which machine to replace now, if any.
 *
 * Do not change the `because` texts: the ZoneWatch workflow compares them with its memo during replay. `rewordForDisplay`
 * rewords them for users.
 *
 * @param done the times of earlier replacements, ISO 8601
 * @param failed errors of failed replacements, by instance id; these machines are left to an operator
 */
export function decideReplacement(
  { afterMs, most }: AutoReplaceRules,
  seen: Observation,
  { done, failed }: { readonly done: readonly string[]; readonly failed: Readonly<Record<string, string>> },
  now: number,
): ReplacementDecision {
  const found = seen.off;
  const candidates = found
    .filter(isConfirmedDown)
    .filter(({ instanceId, state }) => failed[instanceId] === undefined && state !== NO_INSTANCE_STATE)
    .toSorted((a, b) => a.since.localeCompare(b.since));
  // A retirement is days away, so it waits until the rest of the zone works.
  const retiring = seen.retiring?.find(({ instanceId }) => failed[instanceId] === undefined);
  if (retiring && found.length === 0 && !seen.isBlind)
    candidates.push({ ...retiring, since: new Date(now - afterMs).toISOString() });
  // No other machine can be replaced while the zone has no director.
  const first = candidates.find(({ instanceId }) => instanceId === seen.lostDirector) ?? candidates[0];
  const waiting = found.find(({ state }) => state === NO_INSTANCE_STATE);
  if (first === undefined && waiting !== undefined)
    return { because: `"zonewright node replace" gives ${waiting.machine} another machine` };
  if (first === undefined)
    return found.every(isConfirmedDown)
      ? {}
      : { because: 'a machine that runs is replaced by the word of two witnesses' };
  const leftMs = Date.parse(first.since) + afterMs - now;
  const isCutOff = seen.isBlind === true && first.state === UNRESPONSIVE_STATE && !isSoleAndImpaired(first);
  const partition =
    outageReason(seen) ?? (isCutOff ? 'no API server is reached, so it may only be cut off' : undefined);
  if (partition !== undefined)
    return { because: partition, ...(leftMs > 0 ? { againMs: leftMs } : { ask: first }) };
  const recent = done.filter((at) => now - Date.parse(at) < DAY);
  if (recent.length >= most) {
    const [oldest = ''] = recent.toSorted();
    const againMs = Date.parse(oldest) + DAY - now;
    return { because: `${recent.length} machines were replaced within a day`, againMs };
  }
  if (leftMs <= 0) return { replace: first };
  return {
    because: `${first.machine} is replaced once it has been off for ${formatDuration(afterMs)}`,
    againMs: leftMs,
  };
}
