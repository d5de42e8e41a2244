import { ApplicationFailure } from '@temporalio/workflow';
import type { DriftPage } from '../../activities/zone/drift-queries.ts';
import { cut } from '../../domain/text/truncate.ts';
import type { FailureType } from '../../domain/errors.ts';
import { operations } from '../../domain/operations.ts';
import { isSchedule, isWatch } from '../../domain/operations/row.ts';
import { driftText, type Difference, type Drift } from '../../domain/zone/operations/drift.ts';
import { runOperation } from '../runtime/run-operation.ts';

/** As many as a result may carry. */
const SHOWN = 25;

/** Compares a zone with its manifest, and changes nothing. It has the zone for itself: what is half made would differ. */
export const checkDrift = (raw: unknown): Promise<Drift> =>
  runOperation(operations.CheckDrift, raw, async (operation, { zone, environment, actor }) => {
    const all: Difference[] = [];
    let compared = 0;
    for (let from: number | undefined = 0; from !== undefined;) {
      const page: DriftPage = await operation.look(
        'parts.drift',
        { zone, from },
        `comparing parts from ${from + 1} on`,
      );
      all.push(...page.differences);
      compared += page.compared;
      from = page.next;
    }
    const { strays } = await operation.look(
      'zone.found',
      { zone, environment, remove: false },
      'looking what bears its tags',
    );
    for (const { kind, id, step } of strays)
      all.push({ change: 'stray', kind, id, step, how: ['it is in no manifest'] });
    const drift = { zone, compared, differing: all.length, differences: all.slice(0, SHOWN) };
    if (all.length === 0 || !(isSchedule(actor) || isWatch(actor))) return drift;
    // Nobody waits for its result, and people are told of what fails.
    throw ApplicationFailure.nonRetryable(cut(driftText(drift), 2_000), 'GateFailed' satisfies FailureType);
  });
