/** Builds the S3 clients of the CLI, the Temporal workers and the agents, for AWS and for other stores. */
import {
  GetObjectCommand,
  S3Client,
  S3ServiceException,
  type HeadObjectCommandInput,
  type S3ClientConfig,
} from '@aws-sdk/client-s3';
import { withS3Fallbacks } from './s3-fallbacks.ts';

/** The error codes of the stores that want the bucket in the host name. */
const REFUSES_PATH_STYLE =
  /^(PathStyle\w+|SecondLevelDomainForbidden|VirtualHostDomainRequired|InvalidPathAccess)$/;

/** With another endpoint than AWS's, the bucket is in the path, until the store refuses that. */
export function createS3Client(config: S3ClientConfig): S3Client {
  const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env;
  const forcePathStyle = Boolean(config.endpoint ?? AWS_ENDPOINT_URL_S3 ?? AWS_ENDPOINT_URL);
  const s3 = new S3Client({ ...config, forcePathStyle });
  addHostStyleFallback(s3);
  return withS3Fallbacks(s3);
}

function addHostStyleFallback(s3: S3Client): void {
  let acceptsPathStyle = false;
  s3.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        if (!s3.config.forcePathStyle || acceptsPathStyle) return next(args);
        try {
          const result = await next(args);
          acceptsPathStyle = s3.config.forcePathStyle === true;
          return result;
        } catch (error) {
          if (REFUSES_PATH_STYLE.test((error as Error).name)) s3.config.forcePathStyle = false;
          else if (commandName === 'HeadObjectCommand' && isRefusal(error))
            await askWithGet(s3, args.input as HeadObjectCommandInput);
          if (s3.config.forcePathStyle) throw error;
          return next(args);
        }
      },
    { name: 'hostStyleFallback', step: 'initialize', priority: 'low' },
  );
}

const isRefusal = (error: unknown): boolean =>
  error instanceof S3ServiceException && [400, 403].includes(error.$metadata.httpStatusCode ?? 0);

/** A response to HEAD has no error code. A GET needs the same permission, and its refusal can switch the client's style. */
const askWithGet = (s3: S3Client, { Bucket, Key }: HeadObjectCommandInput): Promise<unknown> =>
  s3
    .send(new GetObjectCommand({ Bucket, Key, Range: 'bytes=0-0' }), {
      abortSignal: AbortSignal.timeout(10_000),
    })
    .then(({ Body }) => Body?.transformToByteArray())
    .catch(() => undefined);
