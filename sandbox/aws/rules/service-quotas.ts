/**
 * Reports the account's quotas through the Service Quotas API, and takes requests for more.
 * https://docs.aws.amazon.com/servicequotas/2019-06-24/apireference/API_GetServiceQuota.html
 * https://docs.aws.amazon.com/servicequotas/2019-06-24/apireference/API_RequestServiceQuotaIncrease.html
 */
import { randomUUID } from 'node:crypto';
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

/** The quotas that do not belong to EC2. */
const SERVICES: Readonly<Record<string, string>> = {
  'L-F678F1CE': 'vpc',
  'L-93826ACB': 'vpc',
  'L-7A658B76': 'ebs',
  'L-09BD8365': 'ebs',
};

interface QuotaInput {
  readonly ServiceCode: string;
  readonly QuotaCode: string;
  readonly DesiredValue?: number;
  readonly Status?: string;
}

interface QuotaRequest extends QuotaInput {
  readonly Id: string;
  readonly Created: number;
  readonly DesiredValue: number;
  Status: 'PENDING' | 'APPROVED';
}

/** A request stays pending until the sandbox's control API raises the quota to its value. */
export function serviceQuotasApiEmulation({ quotas }: SimulatedAccount): AwsBehaviorMiddleware {
  const requests: QuotaRequest[] = [];
  function answer(action: string, { ServiceCode, QuotaCode, DesiredValue = 0, Status }: QuotaInput): object {
    const name = CODES[QuotaCode];
    const Value = name ? Math.min(quotas[name], UNLIMITED_QUOTA) : STORAGE[QuotaCode];
    if (Value === undefined || ServiceCode !== (SERVICES[QuotaCode] ?? 'ec2'))
      throw new AwsError('NoSuchResourceException', `No quota "${QuotaCode}" of service "${ServiceCode}"`);
    if (action === 'GetServiceQuota') return { Quota: { QuotaCode, ServiceCode, Value } };
    const history = requests.filter((request) => request.QuotaCode === QuotaCode);
    for (const request of history) if (request.DesiredValue <= Value) request.Status = 'APPROVED';
    if (action !== 'RequestServiceQuotaIncrease')
      return {
        RequestedQuotas: history.filter((request) => Status === undefined || request.Status === Status),
      };
    if (DesiredValue <= Value)
      throw new AwsError('IllegalArgumentException', `The desired value must be greater than ${Value}`);
    if (history.some((request) => request.Status === 'PENDING'))
      throw new AwsError('ResourceAlreadyExistsException', `A request for quota "${QuotaCode}" is open`);
    const RequestedQuota: QuotaRequest = {
      Id: randomUUID(),
      Created: Date.now() / 1_000,
      ServiceCode,
      QuotaCode,
      DesiredValue,
      Status: 'PENDING',
    };
    requests.push(RequestedQuota);
    return { RequestedQuota };
  }
  return {
    name: 'service-quotas',
    actions: [
      'GetServiceQuota',
      'ListRequestedServiceQuotaChangeHistoryByQuota',
      'RequestServiceQuotaIncrease',
    ].map((action) => `servicequotas:${action}`),
    async apply({ action, body }) {
      const headers = { 'content-type': 'application/x-amz-json-1.1' };
      const output = answer(action, JSON.parse(String(body)) as QuotaInput);
      return { status: 200, headers, body: Buffer.from(JSON.stringify(output)) };
    },
  };
}
