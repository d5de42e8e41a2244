/**
 * Launches a spot instance of the first type that has capacity, or else an on-demand instance.
 *
 * Each choice has its own client token, because EC2 refuses a token with other parameters. The instance's fixed private
 * address keeps a retry from launching a second choice: EC2 answers that the address is in use, and the activity is
 * retried until it finds the instance by its tags.
 */
import type { RunInstancesRequest } from '@aws-sdk/client-ec2';
import { sha256Hex } from '../../domain/hash.ts';
import type { PoolSettings } from '../../domain/resources/instance-pool-settings.ts';
import { cloudErrorCode } from '../cloud/aws/errors.ts';

/** The errors after which another type or market can succeed. `Unsupported` means not in this availability zone. */
const UNAVAILABLE =
  /^((Server\.)?Insufficient(Instance)?Capacity|UnfulfillableCapacity|SpotMaxPriceTooLow|MaxSpotInstanceCountExceeded|VcpuLimitExceeded|Unsupported)$/;

/** A one-time request ends with its instance, so EC2 never launches a replacement by itself. */
const SPOT = {
  InstanceMarketOptions: {
    MarketType: 'spot',
    SpotOptions: { SpotInstanceType: 'one-time', InstanceInterruptionBehavior: 'terminate' },
  },
  InstanceInitiatedShutdownBehavior: 'terminate',
} as const;

/** If every choice is unavailable, throws EC2's error for the pool's own type in the last market. */
export async function launchSpotOrFallback<Result>(
  request: RunInstancesRequest,
  { instanceTypes, onDemandFallback }: NonNullable<PoolSettings['spot']>,
  launch: (request: RunInstancesRequest) => Promise<Result>,
): Promise<Result> {
  let refusal: unknown;
  for (const market of onDemandFallback ? ['spot', 'on-demand'] : ['spot']) {
    for (const type of instanceTypes) {
      try {
        return await launch({
          ...request,
          ...(market === 'spot' && SPOT),
          InstanceType: type as never,
          ClientToken: sha256Hex(`${request.ClientToken} ${market} ${type}`),
        });
      } catch (error) {
        if (!UNAVAILABLE.test(cloudErrorCode(error))) throw error;
        if (type === request.InstanceType) refusal = error;
      }
    }
  }
  throw refusal;
}
