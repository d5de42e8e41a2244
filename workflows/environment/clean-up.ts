import { sleep } from '@temporalio/workflow';
import type { Left } from '../../activities/zone/sweep-queries.ts';
import { mayBeRemoved, OWN_KINDS, type CutOff } from '../../domain/operations/terminated.ts';
import { operations, type OperationType } from '../../domain/operations.ts';
import type { Operation } from '../runtime/operation.ts';
import { runOperation } from '../runtime/run-operation.ts';

/** More than these in one run would make its history long; the next run takes the others. */
const MOST = 50;
/** So often what comes to be late is looked for again. */
const MAX_ROUNDS = 4;
/** Of what stays, as many as a history may carry. */
const SHOWN = 100;

export interface CleanUpResult {
  /** Operations that were terminated or ran out of time, which have their record now, and those that are forgotten. */
  readonly cutOff: readonly Pick<CutOff, 'operation' | 'outcome' | 'zone'>[];
  /** What they left and is there still. What belongs to a zone goes with the zone or its node. */
  readonly left: readonly Left[];
  readonly removed: number;
}

/** Does what operations could not do any more that were ended from outside: says how they ended, and takes away what they left. */
export const cleanUp = (raw: unknown): Promise<CleanUpResult> =>
  runOperation(operations.CleanUp, raw, async (operation, { remove, limitMs, environment }) => {
    const end = Date.now() + limitMs;
    const cutOff = await operation.act(
      'records.complete',
      { most: MOST, environment },
      'writing the records of operations that were cut off',
    );
    const left: Left[] = [];
    let removed = 0;
    for (const one of cutOff.filter(worksOnNoZone)) {
      const found = await operation.asStep(one.operation, () =>
        clear(operation, one, { remove: remove && mayBeRemoved(one), end }),
      );
      left.push(...found.left);
      removed += found.removed;
    }
    const shown = cutOff.map(({ operation: id, outcome, zone }) => ({
      operation: id,
      outcome,
      ...(zone === undefined ? {} : { zone }),
    }));
    return { cutOff: shown, left: left.slice(0, SHOWN), removed };
  });

/** The parts of a zone are in its manifest: `zone destroy` and `node remove` know of them. */
const worksOnNoZone = ({ type, outcome }: CutOff): boolean =>
  outcome === 'unknown' || (type in operations && operations[type as OperationType].conflicts === 'nothing');

async function clear(
  operation: Operation,
  { operation: owner }: CutOff,
  { remove, end }: { readonly remove: boolean; readonly end: number },
): Promise<{ readonly left: readonly Left[]; readonly removed: number }> {
  const sweep = { scope: { operation: owner }, kinds: OWN_KINDS };
  let removed = 0;
  for (let round = 1; ; round++) {
    const { left, againAfterMs } = await operation.look('sweep', sweep, `looking for what ${owner} left`);
    const isLast = round > MAX_ROUNDS || Date.now() + againAfterMs > end;
    if (!remove || left.length === 0 || isLast) return { left, removed };
    const stay = await operation.act('sweep.remove', sweep, `removing what ${owner} left`);
    removed += left.length - stay.length;
    await sleep(againAfterMs, { summary: 'letting late requests land' });
  }
}
