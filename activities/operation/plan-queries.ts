import { Context } from '@temporalio/activity';
import { pageOf, type Page, type PageName } from '../../domain/store/operation-text.ts';
import { partOfPlan, type PlanPath } from '../../domain/store/plan.ts';
import { mustReadPage, mustReadPlan, type PlanStore } from '../cloud/store/plans.ts';
import { asActivity } from '../runtime/failures.ts';

export interface PlanPageName {
  readonly operation: string;
  readonly part: PlanPath;
  readonly page: number;
}

export const planQueries = (store: PlanStore) => ({
  /** One page of a part of the plan that an operation keeps. */
  'plan.page': asActivity('read the plan', async ({ operation, part, page }: PlanPageName): Promise<Page> => {
    const text = await mustReadPlan(store, operation, Context.current().cancellationSignal);
    return pageOf(partOfPlan(text, part), page);
  }),
  /** One page of another text of an operation. */
  'page.read': asActivity('read a page', (name: PageName): Promise<string> =>
    mustReadPage(store, name, Context.current().cancellationSignal),
  ),
});
