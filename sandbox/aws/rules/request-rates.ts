/**
 * Throttles requests. EC2 limits each action separately, while Route 53 has one limit for the whole account.
 * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
 * https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DNSLimitations.html#limits-api-requests
 */
import { AwsError, isReadOnlyAction, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import { throttleError } from '../proxy/faults.ts';
import { TokenBuckets, type TokenBucketLimits } from '../proxy/token-buckets.ts';
import type { SimulatedAccount } from '../proxy/world.ts';

const ROUTE53: TokenBucketLimits = { capacity: 5, perSecond: 5 };
const READS: TokenBucketLimits = { capacity: 100, perSecond: 20 };
const MUTATIONS: TokenBucketLimits = { capacity: 50, perSecond: 5 };
const LAUNCHES: TokenBucketLimits = { capacity: 5, perSecond: 2 };

export function apiThrottlingEmulation({
  profile: { requestRates: rates },
}: SimulatedAccount): AwsBehaviorMiddleware {
  const budgets = new TokenBuckets();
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
      if (!budgets.shouldThrottle(api, { ...budget, perSecond })) return next(call);
      const { code, message, status } = throttleError(call.service);
      throw new AwsError(code, message, status);
    },
  };
}

const ec2Budget = (action: string): TokenBucketLimits =>
  action === 'RunInstances' ? LAUNCHES : isReadOnlyAction(action) ? READS : MUTATIONS;
