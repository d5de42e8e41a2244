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

export const planQueries = (store: PlanStore) => ({
  /** Returns one page of a section of the operation's stored plan. */
  'plan.page': asActivity(
    'read the plan',
    async ({ operation, part, page }: PlanPageRef): Promise<TextPage> => {
      const text = await readPlanOrThrow(store, operation, Context.current().cancellationSignal);
      return textPageAt(planJsonAtPath(text, part), page);
    },
  ),
  /** Returns one page of a text that the operation stored with `page.write`. */
  'page.read': asActivity('read stored operation data', (name: TextPageId): Promise<string> =>
    readTextPageOrThrow(store, name, Context.current().cancellationSignal),
  ),
});
