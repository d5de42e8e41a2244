/** Kills all Temporal workers at chosen points of a run, and reports the kills. */
import type { Client } from '@temporalio/client';
import { drawPoints, seed } from '../../sampling.ts';
import { killAt, type Killed } from './kills.ts';
import type { Ended, Phase } from './run.ts';
import type { Mode } from './scenario.ts';

const KILLS = 10;
/** Extra kill points, because several may be passed at once, especially on a busy host. */
const SPARE = 5;
/** Limits the kills expected of a short operation. Events arrive in batches, which are twice as large on a busy host. */
const EVENTS_PER_KILL = 24;

/** Draws kill points from the seed. They stop at 90% of the events, because a disturbed run may have fewer. */
export const drawnPoints = ({ type, events }: Ended): readonly number[] =>
  drawPoints(type, KILLS + SPARE, 3, Math.floor(events * 0.9));

export interface Kills {
  readonly disturb: NonNullable<Mode['disturb']>;
  /** Reports when each operation was killed, and which operations were killed too few times. */
  readonly report: (phases: readonly Phase[]) => {
    readonly lines: readonly string[];
    readonly tooFew: readonly string[];
  };
}

/** @param reference an undisturbed run, which gives each operation's number of events */
export function planKills(
  temporal: Client,
  reference: readonly Phase[],
  pointsOf: (ended: Ended) => readonly number[] = drawnPoints,
): Kills {
  const killed: (() => Killed)[] = [];
  return {
    disturb: (n, workers) => {
      const one = killAt(temporal, workers, reference[n]?.ended.map(pointsOf) ?? []);
      killed.push(one.killed);
      return one.disturb;
    },
    report: (phases) => {
      const all = killed.flatMap((of) => of());
      const each = phases
        .flatMap(({ ended }) => ended)
        .map((ended) => {
          const { type, workflowId, events } = ended;
          const after = all.filter((one) => one.workflowId === workflowId).map(({ event }) => event);
          const wanted = Math.min(pointsOf(ended).length - SPARE, Math.floor(events / EVENTS_PER_KILL));
          return { type, after, enough: after.length >= wanted };
        });
      return {
        lines: each.map(
          ({ type, after }) => `seed ${seed}: ${type} was killed after events ${after.join(', ')}`,
        ),
        tooFew: each.flatMap(({ type, after, enough }) =>
          enough ? [] : [`${type} was killed only ${after.length} times`],
        ),
      };
    },
  };
}
