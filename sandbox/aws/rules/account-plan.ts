/**
 * Reports the account's plan.
 * https://docs.aws.amazon.com/aws-cost-management/latest/APIReference/API_freetier_GetAccountPlanState.html
 */
import type { SimulatedAccount } from '../proxy/world.ts';
import type { AwsBehaviorMiddleware } from '../proxy/call.ts';

export function accountPlanEmulation({ accountId, plan }: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'account-plan',
    actions: ['freetier:GetAccountPlanState'],
    async apply() {
      const state = { accountId, accountPlanType: plan.type, accountPlanStatus: 'ACTIVE' };
      const headers = { 'content-type': 'application/x-amz-json-1.0' };
      return { status: 200, headers, body: Buffer.from(JSON.stringify(state)) };
    },
  };
}
