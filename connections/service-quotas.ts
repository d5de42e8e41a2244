/** Service Quotas, of which two questions are asked: too few for a package of its own. */
import { Sha256 } from '@aws-crypto/sha256-js';
import { SignatureV4 } from '@smithy/signature-v4';
import { z } from 'zod';
import { serviceSuffix } from '../domain/aws/partitions.ts';
import type { AwsClients } from './aws.ts';
import type { ZonewrightContext } from './contexts.ts';
import { outboundFetch } from './proxy.ts';

export interface QuotaName {
  readonly ServiceCode: string;
  readonly QuotaCode: string;
}

const answer = z.object({ Quota: z.object({ Value: z.number() }) });
const refusal = z.object({
  __type: z.string(),
  message: z.string().optional(),
  Message: z.string().optional(),
});
const TIMEOUT_MS = 30_000;

/** How much an account may have of something in the context's region. @throws {Error} named as AWS names its refusal */
export async function quotaOf(
  { sts }: Pick<AwsClients, 'sts'>,
  context: Pick<ZonewrightContext, 'aws'>,
  name: QuotaName,
): Promise<number> {
  try {
    return await ask(sts, context, 'GetServiceQuota', name);
  } catch (error) {
    // One that was never raised.
    if ((error as Error).name !== 'NoSuchResourceException') throw error;
    return ask(sts, context, 'GetAWSDefaultServiceQuota', name);
  }
}

async function ask(
  sts: AwsClients['sts'],
  { aws: { region, endpoint } }: Pick<ZonewrightContext, 'aws'>,
  action: string,
  name: QuotaName,
): Promise<number> {
  const url = new URL(endpoint ?? `https://servicequotas.${region}.${serviceSuffix(region)}`);
  const signer = new SignatureV4({
    service: 'servicequotas',
    region,
    sha256: Sha256,
    credentials: sts.config.credentials,
  });
  const request = {
    method: 'POST',
    protocol: url.protocol,
    hostname: url.hostname,
    path: '/',
    headers: {
      host: url.host,
      'content-type': 'application/x-amz-json-1.1',
      'x-amz-target': `ServiceQuotasV20190624.${action}`,
    },
    body: JSON.stringify(name),
  };
  const { headers } = await signer.sign(request);
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const said = await outboundFetch(url, { method: 'POST', headers, body: request.body, signal });
  // The body of a server error need not be JSON.
  if (said.status >= 500)
    throw Object.assign(new Error(`Service Quotas answered with HTTP ${said.status}`), {
      name: 'ServiceException',
    });
  const document: unknown = await said.json();
  if (said.ok) return answer.parse(document).Quota.Value;
  const { __type, message, Message } = refusal.parse(document);
  throw Object.assign(new Error(message ?? Message ?? __type), { name: __type.split('#').at(-1) });
}
