import { EC2Client } from '@aws-sdk/client-ec2';
import { ElasticLoadBalancingV2Client } from '@aws-sdk/client-elastic-load-balancing-v2';
import { IAMClient } from '@aws-sdk/client-iam';
import { KMSClient } from '@aws-sdk/client-kms';
import { Route53Client } from '@aws-sdk/client-route-53';
import type { S3Client } from '@aws-sdk/client-s3';
import { STSClient, type STSClientConfig } from '@aws-sdk/client-sts';
import type { Agent } from 'node:http';
import { withMutationCheck, type SdkClient } from './mutation-check.ts';
import { withEc2NotFoundTranslation } from './gone-resources.ts';
import { withRequestListeners, type RequestListener } from './request-metrics.ts';
import { withRateLimit } from './rate-limiter.ts';
import { withRequestRecording } from './recording.ts';
import { createS3Client } from '../../../connections/backups/s3-client.ts';

/** AWS clients, created once per Temporal worker. Resource handlers pick what they use: `Pick<Clients, 'ec2'>`. */
export interface WorkerAwsClients {
  readonly ec2: EC2Client;
  readonly elb: ElasticLoadBalancingV2Client;
  readonly iam: IAMClient;
  readonly kms: KMSClient;
  readonly route53: Route53Client;
  readonly s3: S3Client;
  readonly sts: STSClient;
}

export interface ConnectionOptions {
  readonly region: string;
  /** Overrides the base URL of all AWS services. */
  readonly endpoint?: string;
  readonly credentials?: NonNullable<STSClientConfig['credentials']>;
  /** HTTP agents for the proxy, if one is configured. */
  readonly requestHandler?: { readonly httpAgent: Agent; readonly httpsAgent: Agent };
  /** Timeout of one AWS request, after which its outcome is unknown. Must be shorter than every activity timeout. */
  readonly requestTimeoutMs: number;
  /** Callbacks that receive the outcome and duration of each AWS request. */
  readonly listeners?: readonly RequestListener[];
}

/**
 * Creates the AWS clients. SDK retries are off because Temporal retries activities. All activities of a process share
 * the clients and their rate limiters. S3 has no rate limiter, so that lock and fence requests never wait.
 */
export function createAwsClients({
  requestTimeoutMs,
  listeners = [],
  ...options
}: ConnectionOptions): WorkerAwsClients {
  // The middleware that is added last runs last before a request is sent.
  const withMiddleware = <C extends SdkClient>(client: C): C =>
    withRequestListeners(withMutationCheck(withRequestRecording(client)), listeners);
  const config = {
    ...options,
    maxAttempts: 1,
    requestHandler: {
      ...options.requestHandler,
      requestTimeout: requestTimeoutMs,
      connectionTimeout: 5_000,
      throwOnRequestTimeout: true,
    },
  };
  return {
    ec2: withRateLimit(
      withMiddleware(withEc2NotFoundTranslation(new EC2Client(config))),
      (request) => request,
    ),
    elb: withRateLimit(withMiddleware(new ElasticLoadBalancingV2Client(config))),
    iam: withRateLimit(withMiddleware(new IAMClient(config))),
    kms: withRateLimit(withMiddleware(new KMSClient(config))),
    route53: withRateLimit(withMiddleware(new Route53Client(config))),
    s3: withMiddleware(createS3Client(config)),
    sts: withRateLimit(withMiddleware(new STSClient(config))),
  };
}
