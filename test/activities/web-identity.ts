/** An IAM role for a service account, and an application that uses it. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import {
  CreateRoleCommand,
  DeleteRoleCommand,
  DeleteRolePolicyCommand,
  PutRolePolicyCommand,
} from '@aws-sdk/client-iam';
import { CreateBucketCommand, DeleteBucketCommand } from '@aws-sdk/client-s3';
import type { AwsClients } from '../../connections/aws.ts';
import { deleteObject, writeObjectText } from '../../connections/zone-store.ts';
import { serviceAccountTrustPolicy } from '../../domain/aws/token-issuer.ts';

type Clients = Pick<AwsClients, 's3' | 'iam'>;
export type Reader = Awaited<ReturnType<typeof createReaderRole>>;

/** Creates a bucket with one object, and a role of the same name with which a service account can read it. */
export async function createReaderRole(
  aws: Clients,
  place: { bucket: string; region: string; accountId: string },
  namespace: string,
  serviceAccount: string,
) {
  const bucket = `reader-${randomBytes(4).toString('hex')}`;
  const key = 'greeting.txt';
  const text = 'hello from S3';
  await aws.s3.send(new CreateBucketCommand({ Bucket: bucket }));
  await writeObjectText(aws, bucket, key, text);
  const trust = serviceAccountTrustPolicy(place, place.accountId, `${namespace}:${serviceAccount}`);
  const { Role } = await aws.iam.send(
    new CreateRoleCommand({ RoleName: bucket, AssumeRolePolicyDocument: JSON.stringify(trust) }),
  );
  const Statement = [{ Effect: 'Allow', Action: 's3:GetObject', Resource: `arn:aws:s3:::${bucket}/*` }];
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await aws.iam.send(new PutRolePolicyCommand({ RoleName: bucket, PolicyName: 'read', PolicyDocument }));
  return { roleArn: Role!.Arn!, bucket, key, text };
}

export async function deleteReaderRole(aws: Clients, { bucket, key }: Reader): Promise<void> {
  await aws.iam.send(new DeleteRolePolicyCommand({ RoleName: bucket, PolicyName: 'read' }));
  await aws.iam.send(new DeleteRoleCommand({ RoleName: bucket }));
  await deleteObject(aws, bucket, key);
  await aws.s3.send(new DeleteBucketCommand({ Bucket: bucket }));
}

const APPLICATION = `new (require('@aws-sdk/client-s3').S3)().getObject({ Bucket: process.argv[1], Key: process.argv[2] })
  .then(({ Body }) => Body.pipe(process.stdout))`;

/** Reads the object in a process that has only the variables of a pod. */
export async function readWithDefaultCredentials(
  aws: { region: string; endpoint?: string },
  { roleArn, bucket, key }: Reader,
  tokenFile: string,
): Promise<string> {
  const env = {
    HOME: '/nonexistent',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: aws.endpoint,
    AWS_REGION: aws.region,
    AWS_ROLE_ARN: roleArn,
    AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile,
  };
  return (
    await promisify(execFile)(process.execPath, ['-e', APPLICATION, bucket, key], {
      env,
      cwd: import.meta.dirname,
    })
  ).stdout;
}
