/** Groups the worker nodes that an update replaces into waves: one node of a pool first, then up to its `maxSurge`. */
import { InvalidInput } from '../../errors.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import type { JoinPlan } from '../node/join.ts';
import type { RemovePlan } from '../node/remove.ts';
import type { PlannedMachineChange } from './update-core.ts';
import type { WorkerNodeBatch } from './waves.ts';

/** Each phase of a wave must fit into the history of one workflow run. */
export const MAX_WAVE_SIZE = 20;

/** An index range in a plan's `moves`. `to` is exclusive. */
export interface ReplacementWave {
  readonly from: number;
  readonly to: number;
}

/** @throws {InvalidInput} if the zone has too few free addresses or pod ranges for a wave */
export function planReplacementWaves(
  zone: string,
  { workers }: ZoneSpec,
  moves: readonly PlannedMachineChange[],
): ReplacementWave[] {
  const waves: { readonly from: number; to: number }[] = [];
  for (const [at, { join, remove, pool }] of moves.entries()) {
    if (join?.machine.role !== 'worker' || remove === undefined) continue;
    const maxSurge = workers[pool ?? -1]?.maxSurge ?? 1;
    const last = waves.at(-1);
    const followsFirst =
      last !== undefined && [last.from - 1, last.from].every((one) => moves[one]?.pool === pool);
    if (!followsFirst || at - last.from >= Math.min(maxSurge, MAX_WAVE_SIZE))
      waves.push({ from: at, to: at + 1 });
    else if (moves.slice(last.from, at).every((one) => one.remove?.machine !== join.machine.name))
      last.to += 1;
    else {
      const expected = `at most ${at - last.from}: the zone has no free address and pod range for more worker nodes of this pool`;
      throw new InvalidInput(`the zone file of zone "${zone}"`, [
        { path: `workers[${pool}].maxSurge`, value: maxSurge, expected },
      ]);
    }
  }
  return waves;
}

export type WaveJoins = WorkerNodeBatch & Pick<JoinPlan, 'uses'>;

/** Sections of the stored plan from which a workflow reads a whole wave at once. They are empty for a wave of one. */
export function waveSections(
  moves: readonly PlannedMachineChange[],
  waves: readonly ReplacementWave[],
): { readonly waveJoins: WaveJoins[]; readonly waveRemovals: RemovePlan[][] } {
  const groups = waves.map(({ from, to }) => (to - from > 1 ? moves.slice(from, to) : []));
  return {
    waveJoins: groups.map((group) => mergeJoins(group.flatMap(({ join = [] }) => join))),
    waveRemovals: groups.map((group) => group.flatMap(({ remove = [] }) => remove)),
  };
}

const mergeJoins = (joins: readonly JoinPlan[]): WaveJoins => ({
  machines: joins.map(({ machine }) => machine),
  steps: joins.flatMap(({ steps }) => steps),
  uses: Object.fromEntries(joins.flatMap(({ uses }) => Object.entries(uses))),
});
