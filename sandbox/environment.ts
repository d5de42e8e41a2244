/** Creates what an account needs before its first zone: the zone store, its KMS key, the parent hosted zone and the worker roles. */
import { CreateAliasCommand, CreateKeyCommand, KMSClient } from '@aws-sdk/client-kms';
import { CreateHostedZoneCommand, Route53Client } from '@aws-sdk/client-route-53';
import { CreateBucketCommand, PutBucketVersioningCommand, S3Client } from '@aws-sdk/client-s3';
import { SECRETS_KMS_KEY_ALIAS } from '../domain/store/keys.ts';
import type { SandboxState } from './state.ts';
import {
  createIamRolesForTemporalWorkers,
  iamArnParamsForSandbox,
  createBuilderRole,
} from './worker-roles.ts';

const VERSIONING = { Status: 'Enabled' } as const;

const connectionOf = ({ region, awsEndpoint: endpoint, accessKeyId, secretAccessKey }: SandboxState) => ({
  region,
  endpoint,
  credentials: { accessKeyId, secretAccessKey },
});

export async function createZoneStore(state: SandboxState): Promise<void> {
  const s3 = new S3Client({ ...connectionOf(state), forcePathStyle: true });
  try {
    await s3.send(new CreateBucketCommand({ Bucket: state.bucket }));
    await s3.send(
      new PutBucketVersioningCommand({ Bucket: state.bucket, VersioningConfiguration: VERSIONING }),
    );
  } finally {
    s3.destroy();
  }
}

export async function createSandboxEnvironment(state: SandboxState): Promise<void> {
  const connection = connectionOf(state);
  const route53 = new Route53Client(connection);
  const kms = new KMSClient(connection);
  try {
    const { KeyMetadata } = await kms.send(new CreateKeyCommand({ Description: 'Seals secrets of zones' }));
    await kms.send(
      new CreateAliasCommand({ AliasName: SECRETS_KMS_KEY_ALIAS, TargetKeyId: KeyMetadata?.KeyId }),
    );
    await createZoneStore(state);
    await route53.send(
      new CreateHostedZoneCommand({
        Name: state.environmentDomain,
        CallerReference: `environment-${state.id}`,
      }),
    );
    await createIamRolesForTemporalWorkers(connection, iamArnParamsForSandbox(state));
    await createBuilderRole(connection, iamArnParamsForSandbox(state));
  } finally {
    kms.destroy();
    route53.destroy();
  }
}
