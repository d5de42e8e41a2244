/**
 * Reports the account's quotas through the Service Quotas API.
 * https://docs.aws.amazon.com/servicequotas/2019-06-24/apireference/API_GetServiceQuota.html
 */
import { QUOTA_FAMILIES } from '../../../domain/machines/quota-families.ts';
import { vCpuQuotaName } from '../ec2/capacity.ts';
import { AwsError, type AwsBehaviorMiddleware } from '../proxy/call.ts';
import { UNLIMITED_QUOTA, type Quotas } from '../proxy/profiles.ts';
import type { SimulatedAccount } from '../proxy/world.ts';

const CODES: Readonly<Record<string, keyof Quotas>> = {
  ...Object.fromEntries(
    QUOTA_FAMILIES.flatMap((family) => [
      [family.onDemand, vCpuQuotaName(family, false)] as const,
      ...(family.spot ? [[family.spot, vCpuQuotaName(family, true)] as const] : []),
    ]),
  ),
  'L-0263D0A3': 'addresses',
  'L-F678F1CE': 'vpcs',
  'L-93826ACB': 'routes',
};

/** AWS's defaults for gp3 and io2 storage, in TiB. They are reported, but not enforced. */
const STORAGE: Readonly<Record<string, number>> = { 'L-7A658B76': 50, 'L-09BD8365': 20 };

export function serviceQuotasApiEmulation({ quotas }: SimulatedAccount): AwsBehaviorMiddleware {
  return {
    name: 'service-quotas',
    actions: ['servicequotas:GetServiceQuota'],
    async apply({ body }) {
      const { QuotaCode = '', ServiceCode } = JSON.parse(String(body)) as Record<string, string>;
      const name = CODES[QuotaCode];
      const Value = name ? Math.min(quotas[name], UNLIMITED_QUOTA) : STORAGE[QuotaCode];
      if (Value === undefined) throw new AwsError('NoSuchResourceException', `No quota "${QuotaCode}"`);
      const Quota = { QuotaCode, ServiceCode, Value };
      const headers = { 'content-type': 'application/x-amz-json-1.1' };
      return { status: 200, headers, body: Buffer.from(JSON.stringify({ Quota })) };
    },
  };
}
