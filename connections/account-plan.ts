/** https://docs.aws.amazon.com/aws-cost-management/latest/APIReference/API_freetier_GetAccountPlanState.html */
import { Sha256 } from '@aws-crypto/sha256-js';
import { SignatureV4 } from '@smithy/signature-v4';
import type { AwsClients } from './aws.ts';
import type { ZonewrightContext } from './contexts.ts';
import { partitionOf } from '../domain/aws/partitions.ts';

/** One call does not justify another SDK package. @throws {Error} if AWS does not tell */
export async function isOnFreePlan(
  { sts }: Pick<AwsClients, 'sts'>,
  { aws }: Pick<ZonewrightContext, 'aws'>,
): Promise<boolean> {
  if (partitionOf(aws.region) !== 'aws') return false;
  const url = new URL(
    aws.endpoint ?? process.env['AWS_ENDPOINT_URL'] ?? 'https://freetier.us-east-1.api.aws',
  );
  const { credentials, requestHandler, streamCollector } = sts.config;
  const signer = new SignatureV4({ service: 'freetier', region: 'us-east-1', credentials, sha256: Sha256 });
  const request = await signer.sign({
    method: 'POST',
    protocol: url.protocol,
    hostname: url.hostname,
    ...(url.port !== '' && { port: Number(url.port) }),
    path: '/',
    body: '{}',
    headers: {
      host: url.host,
      'content-length': '2',
      'content-type': 'application/x-amz-json-1.0',
      'x-amz-target': 'AWSFreeTierService.GetAccountPlanState',
    },
  });
  // This handler has the context's proxy, CA and timeouts.
  const { response } = (await requestHandler.handle(request)) as {
    response: { statusCode: number; body: unknown };
  };
  const text = Buffer.from(await streamCollector(response.body)).toString();
  if (response.statusCode === 200)
    return (JSON.parse(text) as { accountPlanType: string }).accountPlanType === 'FREE';
  // An account that is older than the plans has none.
  if (text.includes('ResourceNotFoundException')) return false;
  throw new Error(`freetier:GetAccountPlanState answered with HTTP ${response.statusCode}`);
}
