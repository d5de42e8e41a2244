import { splitIntoPages, type TextPage } from '../../domain/store/operation-text.ts';
import type { PlannedOperation, PlannerResult, PlannerInput } from '../../domain/plans/planners.ts';
import { storedPlanInputName, type PlanPath } from '../../domain/store/plan.ts';
import { scheduleMutation, scheduleReadOnlyActivity, type MutationInput } from './activities.ts';
import { writeTextToStoreInPages } from './stored-text.ts';
import type { Operation } from './operation.ts';
import { SHORT_ACTIVITY_OPTIONS } from './retries.ts';

/**
 * Makes the operation's plan in an activity, which also saves it in the zone store. A replay reads it from the history, so
 * the approved plan holds even if a newer release would plan differently. A failure ends the operation without a question.
 */
export const makePlan = <T extends PlannedOperation>(
  operation: Operation,
  type: T,
  input: PlannerInput<T>,
): Promise<PlannerResult<T>> => makeAndRead(operation, type, input, []);

/** Operation types whose plan has an outline: a short summary that the workflow can load instead of the whole plan. */
type Outlined = 'ApplyServices' | 'CreateZone' | 'RecoverZone' | 'RecoveryDrill' | 'UpdateZone';

/** Makes and stores a plan too large for a workflow history, and returns only its summary. See `readPlanItem`. */
export const storePlanAndReturnSummary = <T extends Outlined>(
  operation: Operation,
  type: T,
  input: PlannerInput<T>,
): Promise<NonNullable<PlannerResult<T>['outline']>> => makeAndRead(operation, type, input, ['outline']);

/** Repeats the checks of planning, and fails if the zone has changed so that the stored plan no longer holds. */
export const confirmPlan = <T extends Outlined>(
  operation: Operation,
  type: T,
  input: PlannerInput<T>,
): Promise<unknown> => makeAndRead(operation, type, input, ['outline', 'hash'], true);

/** Reads the item at index `at` of one of the lists in the operation's stored plan. */
export async function readPlanItem<T extends Outlined, K extends keyof PlannerResult<T> & string>(
  operation: Operation,
  _type: T,
  list: K,
  at: number,
): Promise<NonNullable<PlannerResult<T>[K]> extends readonly (infer Part)[] ? Part : never> {
  return readPlanPart(operation, [list, at]);
}

/** Reads a section of the operation's stored plan. The plan's summary must say that the section exists. */
export const readPlanSection = <T extends Outlined, K extends keyof PlannerResult<T> & string>(
  operation: Operation,
  _type: T,
  section: K,
): Promise<NonNullable<PlannerResult<T>[K]>> => readPlanPart(operation, [section]);

async function readPlanPart<R>(operation: Operation, part: PlanPath): Promise<R> {
  const read = (page: number) =>
    operation.read['plan.page'](
      { operation: operation.id, part, page },
      `reading the plan (${part.join(' ')})`,
    );
  return readAllPages(await read(0), read);
}

async function makeAndRead<R>(
  operation: Operation,
  type: PlannedOperation,
  input: PlannerInput<PlannedOperation>,
  part: PlanPath,
  isRepeated = operation.hasPlannedWithoutLock,
): Promise<R> {
  await operation.waitIfPaused();
  const { id } = operation;
  const write = (page: MutationInput<'page.write'>, summary: string) =>
    scheduleMutation['page.write'](page, operation, { ...SHORT_ACTIVITY_OPTIONS, summary });
  const text = JSON.stringify(input);
  const again = isRepeated ? ({ again: true } as const) : {};
  const given =
    splitIntoPages(text).length === 1
      ? input
      : {
          pages: await writeTextToStoreInPages(
            { operation: id, of: storedPlanInputName(again) },
            text,
            write,
          ),
        };
  const request = { operation: id, type, input: given, part, ...again };
  const first = await scheduleMutation['plan.make'](request, operation, {
    ...SHORT_ACTIVITY_OPTIONS,
    summary: 'planning',
  });
  return readAllPages(first, (page) => {
    const summary = `reading the plan (${page + 1} of ${first.pages})`;
    return scheduleReadOnlyActivity['plan.page'](
      { operation: id, part, page },
      { ...SHORT_ACTIVITY_OPTIONS, summary },
    );
  });
}

async function readAllPages<R>(first: TextPage, read: (page: number) => Promise<TextPage>): Promise<R> {
  const others = await Promise.all(Array.from({ length: first.pages - 1 }, (_, at) => read(at + 1)));
  return JSON.parse([first, ...others].map(({ text }) => text).join('')) as R;
}
