import { pagesOf, type Page } from '../../domain/store/operation-text.ts';
import type { Planned, PlanMade, PlannerInput } from '../../domain/planners.ts';
import { planInput, type PlanPath } from '../../domain/store/plan.ts';
import { scheduleAct, scheduleLook, type ActInput } from './activities.ts';
import { writeText } from './stored-text.ts';
import { hasLookedFirst } from './early-approval.ts';
import type { Operation } from './operation.ts';
import { LOOK } from './retries.ts';

/**
 * The operation's plan, made once by an activity and kept in the zone store. A replay has it from the history: another
 * release may plan otherwise, and what was approved stays as it is. Nothing is made yet, so a failure ends the operation.
 */
export const planned = <T extends Planned>(
  operation: Operation,
  type: T,
  input: PlannerInput<T>,
): Promise<PlanMade<T>> => made(operation, type, input, []);

/** Plans that say by themselves of which parts they consist. */
type Outlined = 'ApplyServices' | 'CreateZone' | 'UpdateZone';

/** The same where all of it is more than a history should carry; `partAt` has the rest. */
export const outlined = <T extends Outlined>(
  operation: Operation,
  type: T,
  input: PlannerInput<T>,
): Promise<NonNullable<PlanMade<T>['outline']>> => made(operation, type, input, ['outline']);

/** A part of such a plan, once its turn has come. */
export async function partAt<T extends Outlined, K extends keyof PlanMade<T> & string>(
  operation: Operation,
  _type: T,
  list: K,
  at: number,
): Promise<NonNullable<PlanMade<T>[K]> extends readonly (infer Part)[] ? Part : never> {
  const part = [list, at];
  const read = (page: number) =>
    operation.look(
      'plan.page',
      { operation: operation.id, part, page },
      `reading the plan (${part.join(' ')})`,
    );
  return whole(await read(0), read);
}

async function made<R>(
  operation: Operation,
  type: Planned,
  input: PlannerInput<Planned>,
  part: PlanPath,
): Promise<R> {
  await operation.gate();
  const { id } = operation;
  const write = (page: ActInput<'page.write'>, summary: string) =>
    scheduleAct('page.write', page, operation, { ...LOOK, summary });
  const text = JSON.stringify(input);
  const again = hasLookedFirst(operation) ? ({ again: true } as const) : {};
  const given =
    pagesOf(text).length === 1
      ? input
      : { pages: await writeText({ operation: id, of: planInput(again) }, text, write) };
  const request = { operation: id, type, input: given, part, ...again };
  const first = await scheduleAct('plan.make', request, operation, { ...LOOK, summary: 'planning' });
  return whole(first, (page) => {
    const summary = `reading the plan (${page + 1} of ${first.pages})`;
    return scheduleLook('plan.page', { operation: id, part, page }, { ...LOOK, summary });
  });
}

async function whole<R>(first: Page, read: (page: number) => Promise<Page>): Promise<R> {
  const others = await Promise.all(Array.from({ length: first.pages - 1 }, (_, at) => read(at + 1)));
  return JSON.parse([first, ...others].map(({ text }) => text).join('')) as R;
}
