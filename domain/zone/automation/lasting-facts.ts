/**
 * Two facts that the zone watch can see only while the zone answers, and needs most when it does not. It keeps each
 * once it has held for ten minutes, because a health report may be five minutes older than EC2's.
 */
import { MINUTE } from '../../durations.ts';
import { findSuspects, SUPERSEDED_STATE, type Suspect } from '../state/down-machines.ts';
import { canListNodes, type ClusterHealth } from '../state/health.ts';
import type { MachineStates } from '../state/witnesses.ts';

const LASTING_MS = 10 * MINUTE;

/** Since when each fact holds, by instance id. */
export interface LastingFacts {
  /** The instances that work although the zone manifest calls them unproven, as it does after an abort. */
  readonly worksSince: Readonly<Record<string, number>>;
  /** The stopped directors in whose place another etcd serves. */
  readonly supersededSince: Readonly<Record<string, number>>;
}

export interface Observation {
  readonly seen: MachineStates;
  readonly health: ClusterHealth | undefined;
  /** The ids of the instances that did not come back from a restart. */
  readonly restarted: readonly string[];
  readonly now: number;
}

const hasLasted = (since: number | undefined, now: number): boolean =>
  since !== undefined && now - since >= LASTING_MS;

/** The names of the machines that are unproven for the zone manifest, and for the watch too. */
export const neverSeenWorking = (
  { worksSince }: LastingFacts,
  { names = {}, unproven = [] }: MachineStates,
  now: number,
): string[] =>
  Object.entries(names).flatMap(([id, machine]) =>
    unproven.includes(machine) && !hasLasted(worksSince[id], now) ? machine : [],
  );

/** Like `findSuspects`, corrected by what has lasted. Also returns the facts to remember. */
export function findSuspectsWithFacts(
  facts: LastingFacts,
  { seen, health, restarted, now }: Observation,
): { readonly suspects: Suspect[]; readonly facts: LastingFacts } {
  const { names = {}, unproven = [], off } = seen;
  const hasWorked = (id: string): boolean => hasLasted(facts.worksSince[id], now);
  const unprovenIds = Object.keys(names).filter((id) => unproven.includes(names[id]!));
  const stillUnproven = neverSeenWorking(facts, seen, now);
  const uncertified = (seen.uncertified ?? []).filter((machine) => stillUnproven.includes(machine));
  const isOff = (id: string): boolean => off.some(({ instanceId }) => instanceId === id);
  const suspects = findSuspects({ ...seen, unproven: stillUnproven, uncertified }, health, restarted).map(
    (one) =>
      isOff(one.instanceId) && hasLasted(facts.supersededSince[one.instanceId], now)
        ? { ...one, state: SUPERSEDED_STATE }
        : one,
  );
  const works = (id: string): boolean =>
    health !== undefined && canListNodes(health) && !suspects.some(({ instanceId }) => instanceId === id);
  const superseded = suspects.filter(({ state }) => state === SUPERSEDED_STATE);
  const since = (ids: readonly string[], before: LastingFacts['worksSince']): Record<string, number> =>
    Object.fromEntries(ids.map((id) => [id, before[id] ?? now]));
  return {
    suspects,
    facts: {
      worksSince: since(
        unprovenIds.filter((id) => hasWorked(id) || works(id)),
        facts.worksSince,
      ),
      supersededSince: since(
        superseded.map(({ instanceId }) => instanceId),
        facts.supersededSince,
      ),
    },
  };
}
