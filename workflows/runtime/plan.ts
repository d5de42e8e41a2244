import { pagesOf, type Page } from '../../domain/store/operation-text.ts';
import type { Planned, PlanMade, PlannerInput } from '../../domain/planners.ts';
import { planInput, type PlanPath } from '../../domain/store/plan.ts';
import { scheduleMutation, scheduleRead, type MutationInput } from './activities.ts';
import { writeText } from './stored-text.ts';
import { hasLookedFirst } from './early-approval.ts';
import type { Operation } from './operation.ts';
import { LOOK } from './retries.ts';

/**
 * Makes the operation's plan in an activity, which also saves it in the zone store. A replay reads it from the history, so
 * the approved plan holds even if a newer release would plan differently. A failure ends the operation without a question.
 */
export const planned = <T extends Planned>(
  operation: Operation,
  type: T,
  input: PlannerInput<T>,
): Promise<PlanMade<T>> => makeAndRead(operation, type, input, []);

/** Operation types whose plan has an outline. */
type Outlined = 'ApplyServices' | 'CreateZone' | 'UpdateZone';

/** Like `makePlan`, for a plan too large for a history: returns only its outline. `readPlanItem` reads the rest. */
export const outlined = <T extends Outlined>(
  operation: Operation,
  type: T,
  input: PlannerInput<T>,
): Promise<NonNullable<PlanMade<T>['outline']>> => makeAndRead(operation, type, input, ['outline']);

/** Reads one item of an outlined plan. */
export async function partAt<T extends Outlined, K extends keyof PlanMade<T> & string>(
  operation: Operation,
  _type: T,
  list: K,
  at: number,
): Promise<NonNullable<PlanMade<T>[K]> extends readonly (infer Part)[] ? Part : never> {
  const part = [list, at];
  const read = (page: number) =>
    operation.read['plan.page'](
      { operation: operation.id, part, page },
      `reading the plan (${part.join(' ')})`,
    );
  return readAllPages(await read(0), read);
}

async function makeAndRead<R>(
  operation: Operation,
  type: Planned,
  input: PlannerInput<Planned>,
  part: PlanPath,
): Promise<R> {
  await operation.gate();
  const { id } = operation;
  const write = (page: MutationInput<'page.write'>, summary: string) =>
    scheduleMutation['page.write'](page, operation, { ...LOOK, summary });
  const text = JSON.stringify(input);
  const again = hasLookedFirst(operation) ? ({ again: true } as const) : {};
  const given =
    pagesOf(text).length === 1
      ? input
      : { pages: await writeText({ operation: id, of: planInput(again) }, text, write) };
  const request = { operation: id, type, input: given, part, ...again };
  const first = await scheduleMutation['plan.make'](request, operation, { ...LOOK, summary: 'planning' });
  return readAllPages(first, (page) => {
    const summary = `reading the plan (${page + 1} of ${first.pages})`;
    return scheduleRead['plan.page']({ operation: id, part, page }, { ...LOOK, summary });
  });
}

async function readAllPages<R>(first: Page, read: (page: number) => Promise<Page>): Promise<R> {
  const others = await Promise.all(Array.from({ length: first.pages - 1 }, (_, at) => read(at + 1)));
  return JSON.parse([first, ...others].map(({ text }) => text).join('')) as R;
}
