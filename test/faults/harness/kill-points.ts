/** Finds every point at which the workers of an operation can be killed. */
import type { Client } from '@temporalio/client';
import type { Ended, Phase } from './run.ts';

/** Each possible kill point is used in one of this many runs, because a kill hides the points right after it. */
export const KILL_ROUNDS = 5;

/** The delay between an event and a kill. Events that are closer together than this count as one kill point. */
const KILL_MS = 100;

/** Returns the ids of the events that are followed by a pause, which are the possible kill points. */
async function possibleKillPoints(temporal: Client, workflowId: string): Promise<readonly number[]> {
  const { events } = await temporal.workflow.getHandle(workflowId).fetchHistory();
  const times = (events ?? []).map(
    ({ eventTime }) => Number(eventTime?.seconds ?? 0) * 1_000 + (eventTime?.nanos ?? 0) / 1_000_000,
  );
  return times.flatMap((time, n) => ((times[n + 1] ?? Infinity) - time > KILL_MS ? [n + 1] : []));
}

/**
 * Returns the kill points of one round, for each operation of an undisturbed run. All rounds together have every point.
 *
 * @param round from 0 to `KILL_ROUNDS - 1`
 */
export async function killPointsOfRound(
  temporal: Client,
  reference: readonly Phase[],
  round: number,
): Promise<(ended: Pick<Ended, 'type'>) => readonly number[]> {
  // A run can have several operations of one type.
  const byType = new Map<string, Set<number>>();
  for (const { type, workflowId } of reference.flatMap(({ ended }) => ended))
    byType.set(
      type,
      new Set([...(byType.get(type) ?? []), ...(await possibleKillPoints(temporal, workflowId))]),
    );
  return ({ type }) =>
    [...(byType.get(type) ?? [])].toSorted((a, b) => a - b).filter((_, n) => n % KILL_ROUNDS === round);
}
