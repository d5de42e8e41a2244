import { Context } from '@temporalio/activity';
import { textPageAt, type TextPage, type TextPageId } from '../../domain/store/operation-text.ts';
import { planJsonAtPath, type PlanPath } from '../../domain/store/plan.ts';
import { readTextPageOrThrow, readPlanOrThrow, type PlanStore } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';

export interface PlanPageRef {
  readonly operation: string;
  readonly part: PlanPath;
  readonly page: number;
}

/** Remembers the section that was read last, because a plan can have megabytes. A section never changes once it is read. */
function sectionReader(store: PlanStore) {
  let last = { key: '', json: '' };
  return async ({ operation, part }: PlanPageRef): Promise<string> => {
    const key = JSON.stringify([operation, part]);
    if (last.key === key) return last.json;
    const text = await readPlanOrThrow(store, operation, Context.current().cancellationSignal);
    last = { key, json: planJsonAtPath(text, part) };
    return last.json;
  };
}

export const planQueries = (store: PlanStore, readSection = sectionReader(store)) => ({
  /** Returns one page of a section of the operation's stored plan. */
  'plan.page': asActivity('read the plan', async (ref: PlanPageRef): Promise<TextPage> =>
    textPageAt(await readSection(ref), ref.page),
  ),
  /** Returns one page of a text that the operation stored with `page.write`. */
  'page.read': asActivity('read stored operation data', (name: TextPageId): Promise<string> =>
    readTextPageOrThrow(store, name, Context.current().cancellationSignal),
  ),
});
