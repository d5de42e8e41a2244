/**
 * Launches an instance of its pool's first type that has capacity. A spot pool tries the spot market first.
 *
 * Each choice has its own client token, because EC2 refuses a token with other parameters. The instance's fixed private
 * address keeps a retry from launching a second choice: EC2 answers that the address is in use, and the activity is
 * retried until it finds the instance by its tags.
 */
import type { RunInstancesRequest } from '@aws-sdk/client-ec2';
import { sha256Hex } from '../../domain/hash.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { instanceTypesOf, marketsOf } from '../../domain/resources/instance-pool-settings.ts';
import { cloudErrorCode } from '../cloud/aws/errors.ts';
import { isCapacityError } from '../../domain/failures/capacity.ts';

/** A one-time request ends with its instance, so EC2 never launches a replacement by itself. */
const SPOT = {
  InstanceMarketOptions: {
    MarketType: 'spot',
    SpotOptions: { SpotInstanceType: 'one-time', InstanceInterruptionBehavior: 'terminate' },
  },
  InstanceInitiatedShutdownBehavior: 'terminate',
} as const;

/** If every choice is unavailable, throws EC2's error for the pool's own type in the last market. */
export async function launchFirstAvailable<Result>(
  request: RunInstancesRequest,
  plan: PlanOf<'instance'>,
  launch: (request: RunInstancesRequest) => Promise<Result>,
): Promise<Result> {
  const { spot, otherTypes, reclaimedType } = plan;
  if (!spot && !otherTypes) return launch(request);
  const all = instanceTypesOf(plan);
  const reclaimedLast = all.toSorted((a, b) => Number(a === reclaimedType) - Number(b === reclaimedType));
  let refusal: unknown;
  for (const market of marketsOf(plan)) {
    for (const type of market === 'spot' ? reclaimedLast : all) {
      try {
        return await launch({
          ...request,
          ...(market === 'spot' && SPOT),
          InstanceType: type as never,
          ClientToken: sha256Hex(`${request.ClientToken} ${market} ${type}`),
        });
      } catch (error) {
        if (!isCapacityError(cloudErrorCode(error))) throw error;
        if (type === request.InstanceType) refusal = error;
      }
    }
  }
  throw refusal;
}
