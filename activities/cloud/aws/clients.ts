import { EC2Client } from '@aws-sdk/client-ec2';
import { ElasticLoadBalancingV2Client } from '@aws-sdk/client-elastic-load-balancing-v2';
import { IAMClient } from '@aws-sdk/client-iam';
import { KMSClient } from '@aws-sdk/client-kms';
import { Route53Client } from '@aws-sdk/client-route-53';
import { S3Client } from '@aws-sdk/client-s3';
import { STSClient, type STSClientConfig } from '@aws-sdk/client-sts';
import type { Agent } from 'node:http';
import { asking, type Client } from './read-requests.ts';
import { reportingGone } from './gone-resources.ts';
import { measured, type RequestListener } from './request-metrics.ts';
import { paced } from './rate-limiter.ts';
import { recorded } from './recording.ts';

/** The real clients, built once by a worker. Effects name the ones they use: `Pick<Clients, 'ec2'>`. */
export interface Clients {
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
  /** Base URL instead of AWS's own endpoints. */
  readonly endpoint?: string;
  readonly credentials?: NonNullable<STSClientConfig['credentials']>;
  /** Agents that lead through an HTTP proxy, if one is set. */
  readonly requestHandler?: { readonly httpAgent: Agent; readonly httpsAgent: Agent };
  /** A request that takes longer has an unknown outcome, milliseconds. Below every activity's time-out. */
  readonly requestTimeoutMs: number;
  /** Who is told of each request. */
  readonly listeners?: readonly RequestListener[];
}

/**
 * Retries are Temporal's work, so the SDK makes none: each attempt of an activity is one request. All activities of a process
 * share its clients, and so the pace that AWS allows; only S3, which says who holds a zone, never keeps anybody waiting.
 */
export function connect({ requestTimeoutMs, listeners = [], ...options }: ConnectionOptions): Clients {
  // What is added last is the last before a request is sent.
  const ours = <C extends Client>(client: C): C => measured(asking(recorded(client)), listeners);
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
    ec2: paced(ours(reportingGone(new EC2Client(config))), (request) => request),
    elb: paced(ours(new ElasticLoadBalancingV2Client(config))),
    iam: paced(ours(new IAMClient(config))),
    kms: paced(ours(new KMSClient(config))),
    route53: paced(ours(new Route53Client(config))),
    s3: ours(new S3Client({ ...config, forcePathStyle: options.endpoint !== undefined })),
    sts: paced(ours(new STSClient(config))),
  };
}
