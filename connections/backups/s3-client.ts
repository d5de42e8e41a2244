/** Builds the S3 clients of the CLI, the Temporal workers and the agents, for AWS and for other stores. */
import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3';
import { withS3Fallbacks } from './s3-fallbacks.ts';

/** The error codes of the stores that want the bucket in the host name. */
const REFUSES_PATH_STYLE =
  /^(PathStyle\w+|SecondLevelDomainForbidden|VirtualHostDomainRequired|InvalidPathAccess)$/;

/** With another endpoint than AWS's, the bucket is in the path, until the store refuses that. */
export function createS3Client(config: S3ClientConfig): S3Client {
  const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env;
  const forcePathStyle = Boolean(config.endpoint ?? AWS_ENDPOINT_URL_S3 ?? AWS_ENDPOINT_URL);
  const s3 = new S3Client({ ...config, forcePathStyle });
  s3.middlewareStack.add(
    (next) => async (args) => {
      if (!s3.config.forcePathStyle) return next(args);
      return next(args).catch((error: Error) => {
        if (!REFUSES_PATH_STYLE.test(error.name)) throw error;
        s3.config.forcePathStyle = false;
        return next(args);
      });
    },
    { name: 'hostStyleFallback', step: 'initialize', priority: 'low' },
  );
  return withS3Fallbacks(s3);
}
