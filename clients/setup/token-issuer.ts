/** Creates the token issuer for `awsRoles`. It takes an administrator, so that no Temporal worker can make IAM trust an issuer. */
import { generateKeyPairSync } from 'node:crypto';
import {
  CreateBucketCommand,
  PutBucketPolicyCommand,
  PutPublicAccessBlockCommand,
  type BucketLocationConstraint,
} from '@aws-sdk/client-s3';
import { loadIamSdk, type AwsClients } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { writeObjectText, writeTextIfUnchanged } from '../../connections/zone-store.ts';
import { partitionOf } from '../../domain/aws/partitions.ts';
import {
  ISSUER_DISCOVERY_KEY,
  ISSUER_KEYS_KEY,
  issuerDiscoveryDocument,
  STS_AUDIENCE,
  tokenIssuerBucket,
  tokenIssuerUrl,
} from '../../domain/aws/token-issuer.ts';
import { retry } from '../../connections/retry.ts';

interface Place {
  /** The zone store. */
  readonly bucket: string;
  readonly region: string;
  readonly accountId: string;
}

const ignoring =
  (name: string) =>
  (error: Error): void => {
    if (error.name !== name) throw error;
  };

/** Creates what is missing, and keeps the published keys. IAM reads the documents when it creates the provider. */
export async function setUpTokenIssuer(aws: Pick<AwsClients, 's3' | 'iam'>, place: Place): Promise<void> {
  const Bucket = tokenIssuerBucket(place.bucket);
  const LocationConstraint = place.region as BucketLocationConstraint;
  const location = place.region === 'us-east-1' ? {} : { CreateBucketConfiguration: { LocationConstraint } };
  await aws.s3
    .send(new CreateBucketCommand({ Bucket, ...location }))
    .catch(ignoring('BucketAlreadyOwnedByYou'));
  await allowPublicReads(aws, Bucket, place);
  await writeObjectText(aws, Bucket, ISSUER_DISCOVERY_KEY, JSON.stringify(issuerDiscoveryDocument(place)));
  await writeTextIfUnchanged(
    aws,
    { bucket: Bucket, key: ISSUER_KEYS_KEY },
    JSON.stringify({ keys: [placeholderKey()] }),
    undefined,
  );
  const provider = { Url: tokenIssuerUrl(place), ClientIDList: [STS_AUDIENCE] };
  await aws.iam
    .send(new (loadIamSdk().CreateOpenIDConnectProviderCommand)(provider))
    .catch(ignoring('EntityAlreadyExistsException'));
}

/** IAM wants at least one key before any zone has published its key. The private half is discarded, so it signs nothing. */
function placeholderKey(): object {
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  return { ...publicKey.export({ format: 'jwk' }), kid: 'placeholder', use: 'sig', alg: 'RS256' };
}

/** How long S3 may still deny a public policy after the bucket's block was lifted. */
const PROPAGATION_MS = 60_000;

const retryWhileDenied = (send: () => Promise<unknown>): Promise<unknown> =>
  retry(send, {
    giveUpMs: PROPAGATION_MS,
    pauseMs: 2_000,
    isRetryable: (error) => (error as Error).name === 'AccessDenied',
  });

async function allowPublicReads(
  { s3 }: Pick<AwsClients, 's3'>,
  Bucket: string,
  { region, accountId }: Place,
): Promise<void> {
  const own = { Bucket, ExpectedBucketOwner: accountId };
  const PublicAccessBlockConfiguration = {
    BlockPublicAcls: true,
    IgnorePublicAcls: true,
    BlockPublicPolicy: false,
    RestrictPublicBuckets: false,
  };
  const Resource = [ISSUER_DISCOVERY_KEY, ISSUER_KEYS_KEY].map(
    (key) => `arn:${partitionOf(region)}:s3:::${Bucket}/${key}`,
  );
  const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource }];
  try {
    await s3.send(new PutPublicAccessBlockCommand({ ...own, PublicAccessBlockConfiguration }));
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    await retryWhileDenied(() => s3.send(new PutBucketPolicyCommand({ ...own, Policy })));
  } catch (cause) {
    if ((cause as Error).name !== 'AccessDenied') throw cause;
    throw new ClientError(
      'refused',
      `Cannot make the documents in bucket "${Bucket}" public: access is denied`,
      {
        expectation:
          'an administrator of an account whose S3 Block Public Access allows public bucket policies',
        cause,
      },
    );
  }
}
