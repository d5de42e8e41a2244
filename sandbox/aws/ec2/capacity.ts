/**
 * The spot and on-demand markets: their vCPU quotas, and the instance types that a test has exhausted.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/errors-overview.html
 */
import { z } from 'zod';
import {
  quotaFamilyOf,
  STANDARD_FAMILIES,
  type QuotaFamily,
} from '../../../domain/machines/quota-families.ts';
import { AwsError } from '../proxy/call.ts';
import type { Quotas } from '../proxy/profiles.ts';
import type { InstanceRecord } from './instance-record.ts';

/** The body of `POST /_sandbox/capacity`. It replaces the list, and an omitted key matches every launch. */
export const capacitySchema = z.strictObject({
  exhausted: z.array(
    z
      .strictObject({
        instanceType: z.string(),
        market: z.enum(['spot', 'on-demand']),
        availabilityZone: z.string(),
      })
      .partial(),
  ),
});
export type Capacity = z.output<typeof capacitySchema>;

export const isSpotLaunch = (params: URLSearchParams): boolean =>
  params.get('InstanceMarketOptions.MarketType') === 'spot';

interface Launch {
  readonly type: string;
  readonly zone: string;
  readonly isSpot: boolean;
  readonly vCpus: number;
}

export function vCpuQuotaName(family: QuotaFamily | undefined, isSpot: boolean): keyof Quotas {
  if (family === STANDARD_FAMILIES) return isSpot ? 'spotVCpus' : 'vCpus';
  return isSpot ? 'otherSpotVCpus' : 'otherVCpus';
}

export function checkVCpuQuota(quotas: Quotas, instances: readonly InstanceRecord[], launch: Launch): void {
  const family = quotaFamilyOf(launch.type);
  const limit = quotas[vCpuQuotaName(family, launch.isSpot)];
  const used = instances
    .filter(({ state, isSpot = false }) => isSpot === launch.isSpot && ['pending', 'running'].includes(state))
    .filter(({ type }) => (type === undefined ? STANDARD_FAMILIES : quotaFamilyOf(type)) === family)
    .reduce((sum, { vCpus }) => sum + vCpus, 0);
  if (used + launch.vCpus <= limit) return;
  if (launch.isSpot) throw new AwsError('MaxSpotInstanceCountExceeded', 'Max spot instance count exceeded');
  const message = `You have requested more vCPU capacity than your current vCPU limit of ${limit} allows for the instance bucket that the specified instance type belongs to.`;
  throw new AwsError('VcpuLimitExceeded', message);
}

export function checkCapacity({ exhausted }: Capacity, { type, zone, isSpot }: Launch): void {
  const wanted = isSpot ? 'spot' : 'on-demand';
  const isExhausted = exhausted.some(
    ({ instanceType = type, market = wanted, availabilityZone = zone }) =>
      instanceType === type && market === wanted && availabilityZone === zone,
  );
  if (!isExhausted) return;
  const message = isSpot
    ? 'There is no Spot capacity available that matches your request.'
    : `We currently do not have sufficient ${type} capacity in the Availability Zone you requested (${zone}).`;
  throw new AwsError('InsufficientInstanceCapacity', message, 500);
}
