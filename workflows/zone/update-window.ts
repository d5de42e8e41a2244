/** Makes an update wait for its maintenance window, and decides afterwards whether its plan still holds. */
import type { InputOf } from '../../domain/operations.ts';
import {
  cannotContinueUpdate,
  changedAssumptions,
  describeChangedAssumptions,
  REPLANNED_ASSUMPTIONS,
  RESTORES,
} from '../../domain/plans/zone/update-assumptions.ts';
import type { ZoneUpdatePlanSummary } from '../../domain/plans/zone/update.ts';
import { scheduleMutation } from '../runtime/activities.ts';
import { failureType } from '../runtime/failure-types.ts';
import { closedUntil, waitForWindow } from '../runtime/maintenance-window.ts';
import type { Operation } from '../runtime/operation.ts';
import { confirmPlan, readPlanItem } from '../runtime/plan.ts';
import { createDeclinedFailure } from '../runtime/questions.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

type Input = InputOf<'UpdateZone'>;
type Assumptions = Record<string, string>;

/** Waits for the first window. Returns a new summary if the machine changes had to be planned again. */
export async function beginInWindow(
  operation: Operation,
  input: Input,
  window: string,
): Promise<ZoneUpdatePlanSummary | undefined> {
  const opensMs = await closedUntil(operation, window);
  if (opensMs === undefined) return undefined;
  const before = await readAssumptions(operation, 0);
  await waitForWindow(operation, window, opensMs);
  // A restore need not change the plan.
  refuseChanges((await changedSince(operation, before, 0)).filter((what) => what === RESTORES));
  try {
    await confirmPlan(operation, 'UpdateZone', input);
    return undefined;
  } catch (error) {
    if (failureType(error) !== 'Declined') throw error;
    refuseChanges((await changedSince(operation, before, 0)).filter(isFixed));
    return replan(operation, input);
  }
}

/**
 * Runs a wait that gives up the zone lock. Returns a new summary if the rest of the machine changes had to be planned again.
 *
 * @param done the number of finished machine changes
 */
export async function replanAfter(
  operation: Operation,
  input: Input,
  done: number,
  wait: () => Promise<void>,
): Promise<ZoneUpdatePlanSummary | undefined> {
  const before = await readAssumptions(operation, done);
  await wait();
  const changed = await changedSince(operation, before, done);
  if (changed.length === 0) return undefined;
  refuseChanges(changed.filter(isFixed));
  return replan(operation, input, done);
}

const readAssumptions = (operation: Operation, done: number): Promise<Assumptions> =>
  operation.read['update.assumptions']({ operation: operation.id, done }, 'reading what the plan relies on');

async function changedSince(operation: Operation, before: Assumptions, done: number): Promise<string[]> {
  return changedAssumptions(before, await readAssumptions(operation, done));
}

const isFixed = (what: string): boolean => !REPLANNED_ASSUMPTIONS.includes(what);

function refuseChanges(changed: readonly string[]): void {
  if (changed.length > 0)
    throw createDeclinedFailure(cannotContinueUpdate(describeChangedAssumptions(changed)));
}

/** Like all planning, a failure ends the update without a question. */
export async function replan(
  operation: Operation,
  input: Input,
  done?: number,
): Promise<ZoneUpdatePlanSummary> {
  const revision = await scheduleMutation['update.replan'](
    { operation: operation.id, input, done },
    operation,
    {
      ...SHORT_ACTIVITY_OPTIONS,
      summary: 'planning the machine changes again',
    },
  );
  const outline = await readPlanItem(operation, 'UpdateZone', 'revisions', revision);
  const left = outline.moves.length - (done ?? 0);
  operation.status.step('planned again', {
    state: 'done',
    summary: `the machines changed while the update waited; machine changes left: ${left}`,
  });
  return outline;
}
