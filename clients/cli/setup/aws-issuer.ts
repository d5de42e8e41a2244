/** `zonewright aws issuer`: prepares an account for zones with `awsRoles`. */
import { withAws } from '../../../connections/aws.ts';
import { loadContext } from '../../../connections/contexts.ts';
import {
  serviceAccountTrustPolicy,
  tokenIssuerBucket,
  tokenIssuerProviderArn,
  tokenIssuerUrl,
} from '../../../domain/aws/token-issuer.ts';
import { verifyAwsAccount } from '../../../planning/account/account.ts';
import { setUpTokenIssuer } from '../../setup/token-issuer.ts';
import { confirm } from '../../terminal/confirm.ts';
import type { Output } from '../../terminal/output.ts';

export interface AwsIssuerOptions {
  readonly plan?: true;
  readonly yes?: true;
}

export async function createIssuer(output: Output, { plan, yes }: AwsIssuerOptions): Promise<void> {
  const context = loadContext();
  const accountId = await withAws(context, (aws) => verifyAwsAccount(aws, context));
  const place = { bucket: context.store.bucket, region: context.aws.region, accountId };
  const providerArn = tokenIssuerProviderArn(place, accountId);
  output.progress(
    `S3 bucket ${tokenIssuerBucket(place.bucket)}, with a public discovery document and public keys`,
  );
  output.progress(`IAM identity provider ${providerArn}`);
  if (!plan) {
    await confirm(output, { question: `Create these in account ${accountId}, unless they exist?`, yes });
    await withAws(context, (aws) => setUpTokenIssuer(aws, place));
  }
  const trustPolicy = serviceAccountTrustPolicy(place, accountId, 'NAMESPACE:NAME');
  output.progress(
    'The trust policy of a role, in which you replace NAMESPACE and NAME of the service account:',
  );
  output.result(
    { format: 'issuer/1', issuer: tokenIssuerUrl(place), providerArn, trustPolicy },
    JSON.stringify(trustPolicy, null, 2),
  );
}
