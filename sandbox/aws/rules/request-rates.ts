/**
 * Throttles requests. EC2 limits each action separately, while Route 53 has one limit for the whole account.
 * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
 * https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html#limits-api-requests
 */
import { AwsError, isRead, type Rule } from '../proxy/call.ts';
import { throttleError } from '../proxy/faults.ts';
import { RequestBudgets, type Budget } from '../proxy/request-budget.ts';
import type { World } from '../proxy/world.ts';

const ROUTE53: Budget = { capacity: 5, perSecond: 5 };
const READS: Budget = { capacity: 100, perSecond: 20 };
const MUTATIONS: Budget = { capacity: 50, perSecond: 5 };
const LAUNCHES: Budget = { capacity: 5, perSecond: 2 };

export function requestRates({ profile: { requestRates: rates } }: World): Rule {
  const budgets = new RequestBudgets();
  return {
    name: 'request-rates',
    actions: rates === undefined ? [] : ['ec2:*', 'route53:*'],
    async apply(call, next) {
      // The proxy's own reads are never throttled.
      if (call.id === 'internal') return next(call);
      const [api, budget] =
        call.service === 'route53'
          ? (['route53', ROUTE53] as const)
          : ([call.action, ec2Budget(call.action)] as const);
      const perSecond = budget.perSecond * (rates ?? 1);
      if (!budgets.isSpent(api, { ...budget, perSecond })) return next(call);
      const { code, message, status } = throttleError(call.service);
      throw new AwsError(code, message, status);
    },
  };
}

const ec2Budget = (action: string): Budget =>
  action === 'RunInstances' ? LAUNCHES : isRead(action) ? READS : MUTATIONS;
