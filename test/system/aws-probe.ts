/** Runs in a sandbox machine's network namespace. Calls AWS with its instance profile and prints each call's result. */
import { DescribeInstancesCommand, EC2Client } from '@aws-sdk/client-ec2';
import { GetRoleCommand, IAMClient } from '@aws-sdk/client-iam';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
import { GetCallerIdentityCommand, STSClient } from '@aws-sdk/client-sts';

interface Call {
  readonly name: string;
  readonly service: 's3:get' | 's3:put' | 's3:list' | 's3:delete' | 'ec2' | 'iam';
  readonly bucket?: string;
  /** `<own>` stands for the machine's own prefix. */
  readonly key?: string;
}

const s3 = new S3Client({ forcePathStyle: true });
const { UserId = '' } = await new STSClient().send(new GetCallerIdentityCommand({}));

function send({ service, bucket, key = '' }: Call): Promise<unknown> {
  const object = { Bucket: bucket, Key: key.replace('<own>', `machines/${UserId}`) };
  switch (service) {
    case 's3:get':
      return s3.send(new GetObjectCommand(object));
    case 's3:put':
      return s3.send(new PutObjectCommand({ ...object, Body: 'of a test' }));
    case 's3:delete':
      return s3.send(new DeleteObjectCommand(object));
    case 's3:list':
      return s3.send(new ListObjectsV2Command({ Bucket: bucket, Prefix: object.Key }));
    case 'ec2':
      return new EC2Client().send(new DescribeInstancesCommand({}));
    case 'iam':
      return new IAMClient().send(new GetRoleCommand({ RoleName: 'any' }));
  }
}

const results: Record<string, string> = { identity: UserId };
for (const call of JSON.parse(process.argv[2] ?? '[]') as Call[]) {
  results[call.name] = await send(call).then(
    () => 'ok',
    (error: unknown) => (error instanceof Error ? error.name : String(error)),
  );
}
// Exit explicitly: the clients' keep-alive connections would keep the process running.
process.stdout.write(JSON.stringify(results), () => process.exit(0));
