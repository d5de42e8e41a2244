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
  /** Returns one page of a section of the operation's stored plan. */
  'plan.page': asActivity('read the plan', async ({ operation, part, page }: PlanPageName): Promise<Page> => {
    const text = await mustReadPlan(store, operation, Context.current().cancellationSignal);
    return pageOf(partOfPlan(text, part), page);
  }),
  /** Returns one page of a text that the operation stored with `page.write`. */
  'page.read': asActivity('read stored operation data', (name: PageName): Promise<string> =>
    mustReadPage(store, name, Context.current().cancellationSignal),
  ),
});
