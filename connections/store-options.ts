/** Makes a context that has nothing but a bucket, from `--store` and the options that go with it. */
import { resolve } from 'node:path';
import { HeadBucketCommand, S3ServiceException } from '@aws-sdk/client-s3';
import { parseKnownFiles } from '@smithy/core/config';
import type { StoreOptions } from '../domain/attached-cluster.ts';
import { withAws } from './aws.ts';
import { contextFromDocument, loadContext, type ZonewrightContext } from './contexts.ts';
import { ClientError } from './errors.ts';

const WHERE = 'the --store options';

/** Returns `bucket` or `bucket/folder`. */
export function bucketOf(store: string): string {
  const [, bucket] = /^(?:s3:\/\/)?([^/:][^:]*?)\/?$/.exec(store) ?? [];
  if (bucket !== undefined) return bucket;
  throw new ClientError('usage', `Invalid --store "${store}"`, {
    expectation: 's3://BUCKET or s3://BUCKET/FOLDER',
  });
}

/** Returns the content of a context file. It copies the AWS CLI's settings, because `serve` may not see that configuration. */
export async function storeContextDocument(
  name: string,
  store: string,
  { storeEndpoint, storeRegion, storeCacert }: StoreOptions,
): Promise<object> {
  const {
    AWS_REGION,
    AWS_DEFAULT_REGION,
    AWS_ENDPOINT_URL_S3,
    AWS_ENDPOINT_URL,
    AWS_CA_BUNDLE,
    AWS_PROFILE: profile,
  } = process.env;
  const configured = (await parseKnownFiles({ ignoreCache: true }))[profile || 'default'] ?? {};
  const endpoint = storeEndpoint ?? (AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL || configured['endpoint_url']);
  const caFile = storeCacert ?? (AWS_CA_BUNDLE || configured['ca_bundle']);
  const inRegion = (region: string): object => ({
    aws: {
      region,
      ...(endpoint && { endpoint }),
      ...(profile && { profile }),
      ...(caFile && { caFile: resolve(caFile) }),
    },
    store: { bucket: bucketOf(store) },
    environment: { name },
  });
  if (storeRegion !== undefined) return inRegion(storeRegion);
  const guess = inRegion(AWS_REGION || AWS_DEFAULT_REGION || configured['region'] || 'us-east-1');
  const region = await regionOfBucket(contextFromDocument(name, guess, WHERE));
  return region ? inRegion(region) : guess;
}

/** S3 names a bucket's region even in a redirect or a refusal. Any other failure is left for the first real request. */
const regionOfBucket = (context: ZonewrightContext): Promise<string | undefined> =>
  withAws(context, ({ s3 }) =>
    s3.send(new HeadBucketCommand({ Bucket: context.store.bucket })).then(
      ({ BucketRegion }) => BucketRegion,
      (error: unknown) =>
        error instanceof S3ServiceException ? error.$response?.headers['x-amz-bucket-region'] : undefined,
    ),
  );

/** Returns the current context or, with `--store`, a context that needs no file. */
export async function contextOfStoreOptions(options: StoreOptions): Promise<ZonewrightContext> {
  const { store, storeEndpoint, storeRegion, storeCacert } = options;
  if (store !== undefined)
    return contextFromDocument('--store', await storeContextDocument('--store', store, options), WHERE);
  const given = {
    '--store-endpoint': storeEndpoint,
    '--store-region': storeRegion,
    '--store-cacert': storeCacert,
  };
  for (const [flag, value] of Object.entries(given))
    if (value !== undefined) throw new ClientError('usage', `Cannot use ${flag} without --store`);
  return loadContext();
}
