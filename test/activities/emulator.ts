import { CreateBucketCommand, PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { createAwsClients, type WorkerAwsClients } from '../../activities/cloud/aws/clients.ts';
import type { ContextFile } from '../../domain/context.ts';
import type { AwsProfile } from '../../sandbox/aws/proxy/profiles.ts';
import { ADMIN, REGION, startAwsProxy, type TestAwsProxy } from '../sandbox/aws-proxy-fixture.ts';

export interface Cloud {
  readonly clients: WorkerAwsClients;
  readonly front: TestAwsProxy;
  /** The availability zone for test subnets. */
  readonly zoneA: string;
  readonly zoneB: string;
  /** The `aws` section of a context that uses this emulator. */
  readonly aws: ContextFile['aws'];
  /** Creates a versioned bucket. */
  bucket(name: string): Promise<string>;
  stop(): Promise<void>;
}

/** Starts the AWS API proxy with its emulator and S3 server, and connects the same clients that workers use. */
export async function startCloud(profile?: AwsProfile): Promise<Cloud> {
  const front = await startAwsProxy(profile);
  const { accessKeyId, secretAccessKey } = ADMIN;
  const clients = createAwsClients({
    region: REGION,
    endpoint: front.url,
    credentials: ADMIN,
    requestTimeoutMs: 20_000,
  });
  return {
    clients,
    front,
    zoneA: `${REGION}a`,
    zoneB: `${REGION}b`,
    aws: { region: REGION, endpoint: front.url, credentials: { accessKeyId, secretAccessKey } },
    bucket: async (Bucket) => {
      await clients.s3.send(new CreateBucketCommand({ Bucket }));
      const VersioningConfiguration = { Status: 'Enabled' as const };
      await clients.s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
      return Bucket;
    },
    stop: async () => {
      for (const client of Object.values(clients)) client.destroy();
      await front[Symbol.asyncDispose]();
    },
  };
}
