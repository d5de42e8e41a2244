/**
 * The CloudFormation resource types of zonewright's account stack, created through the sandbox's own APIs.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/aws-template-resource-type-ref.html
 */
import { randomUUID } from 'node:crypto';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { Route53 } from '@aws-sdk/client-route-53';
import {
  S3,
  type LifecycleRule,
  type ObjectLockConfiguration,
  type PublicAccessBlockConfiguration,
  type TransitionStorageClass,
  type VersioningConfiguration,
} from '@aws-sdk/client-s3';

export interface CloudFormationClientConfig {
  readonly region: string;
  readonly endpoint: string;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
}

/** A created CloudFormation resource: the values that `Ref` and `Fn::GetAtt` return for it. */
export interface CreatedStackResource {
  readonly ref: string;
  readonly attributes?: Readonly<Record<string, unknown>>;
}

type Properties = Readonly<Record<string, unknown>>;
type Create = (
  properties: Properties,
  connection: CloudFormationClientConfig,
) => Promise<CreatedStackResource>;

async function using<C extends { destroy(): void }, T>(
  client: C,
  body: (client: C) => Promise<T>,
): Promise<T> {
  try {
    return await body(client);
  } finally {
    client.destroy();
  }
}

const s3At = (connection: CloudFormationClientConfig): S3 => new S3({ ...connection, forcePathStyle: true });

/** A lifecycle rule in a template, which names some fields differently from S3's API. */
interface StackLifecycleRule extends Pick<
  LifecycleRule,
  'Status' | 'NoncurrentVersionExpiration' | 'AbortIncompleteMultipartUpload'
> {
  readonly Id: string;
  readonly Prefix?: string;
  readonly Transitions?: readonly {
    readonly StorageClass: TransitionStorageClass;
    readonly TransitionInDays: number;
  }[];
  readonly ExpirationInDays?: number;
  readonly ExpiredObjectDeleteMarker?: boolean;
}

const toS3LifecycleRule = ({
  Id,
  Prefix = '',
  Transitions,
  ExpirationInDays,
  ExpiredObjectDeleteMarker,
  ...same
}: StackLifecycleRule): LifecycleRule => ({
  ...same,
  ID: Id,
  Filter: { Prefix },
  Transitions: Transitions?.map(({ StorageClass, TransitionInDays: Days }) => ({ StorageClass, Days })),
  ...((ExpirationInDays ?? ExpiredObjectDeleteMarker) !== undefined && {
    Expiration: { Days: ExpirationInDays, ExpiredObjectDeleteMarker },
  }),
});

export const CLOUDFORMATION_RESOURCE_CREATORS: Readonly<Record<string, Create>> = {
  // The sandbox's buckets have the default encryption that the template asks for.
  'AWS::S3::Bucket': (properties, connection) =>
    using(s3At(connection), async (s3) => {
      const Bucket = properties['BucketName'] as string;
      const ObjectLockEnabledForBucket = properties['ObjectLockEnabled'] as boolean | undefined;
      // In us-east-1, CreateBucket succeeds for an existing bucket. CloudFormation refuses it in every region.
      if (await s3.headBucket({ Bucket }).catch(() => false)) throw new Error(`${Bucket} already exists`);
      await s3.createBucket({ Bucket, ObjectLockEnabledForBucket });
      await s3.putBucketVersioning({
        Bucket,
        VersioningConfiguration: properties['VersioningConfiguration'] as VersioningConfiguration,
      });
      await s3.putPublicAccessBlock({
        Bucket,
        PublicAccessBlockConfiguration: properties[
          'PublicAccessBlockConfiguration'
        ] as PublicAccessBlockConfiguration,
      });
      const ObjectLockConfiguration = properties['ObjectLockConfiguration'] as
        ObjectLockConfiguration | undefined;
      if (ObjectLockConfiguration) await s3.putObjectLockConfiguration({ Bucket, ObjectLockConfiguration });
      const lifecycle = properties['LifecycleConfiguration'] as { Rules: StackLifecycleRule[] } | undefined;
      if (lifecycle)
        await s3.putBucketLifecycleConfiguration({
          Bucket,
          LifecycleConfiguration: { Rules: lifecycle.Rules.map(toS3LifecycleRule) },
        });
      return { ref: Bucket };
    }),
  'AWS::S3::BucketPolicy': ({ Bucket, PolicyDocument }, connection) =>
    using(s3At(connection), async (s3) => {
      await s3.putBucketPolicy({ Bucket: Bucket as string, Policy: JSON.stringify(PolicyDocument) });
      return { ref: Bucket as string };
    }),
  'AWS::KMS::Key': ({ Description }, connection) =>
    using(new KMS(connection), async (kms) => {
      const { KeyMetadata } = await kms.createKey({ Description: Description as string });
      return { ref: KeyMetadata?.KeyId ?? '' };
    }),
  'AWS::KMS::Alias': ({ AliasName, TargetKeyId }, connection) =>
    using(new KMS(connection), async (kms) => {
      await kms.createAlias({ AliasName: AliasName as string, TargetKeyId: TargetKeyId as string });
      return { ref: AliasName as string };
    }),
  'AWS::Route53::HostedZone': ({ Name }, connection) =>
    using(new Route53(connection), async (route53) => {
      const created = await route53.createHostedZone({ Name: Name as string, CallerReference: randomUUID() });
      const ref = created.HostedZone?.Id?.replace('/hostedzone/', '') ?? '';
      return { ref, attributes: { NameServers: created.DelegationSet?.NameServers } };
    }),
  'AWS::IAM::ManagedPolicy': ({ ManagedPolicyName, Path, PolicyDocument }, connection) =>
    using(new IAM(connection), async (iam) => {
      const { Policy } = await iam.createPolicy({
        PolicyName: ManagedPolicyName as string,
        Path: Path as string,
        PolicyDocument: JSON.stringify(PolicyDocument),
      });
      return { ref: Policy?.Arn ?? '' };
    }),
  'AWS::IAM::Role': ({ RoleName: name, AssumeRolePolicyDocument: trust, Path, ...policies }, connection) =>
    using(new IAM(connection), async (iam) => {
      const RoleName = name as string;
      const { Role } = await iam.createRole({
        RoleName,
        Path: Path as string | undefined,
        AssumeRolePolicyDocument: JSON.stringify(trust),
      });
      await putPoliciesOfRole(iam, RoleName, policies);
      return { ref: RoleName, attributes: { Arn: Role?.Arn } };
    }),
  'AWS::IAM::InstanceProfile': ({ InstanceProfileName: name, Roles }, connection) =>
    using(new IAM(connection), async (iam) => {
      const InstanceProfileName = name as string;
      await iam.createInstanceProfile({ InstanceProfileName });
      for (const RoleName of Roles as string[])
        await iam.addRoleToInstanceProfile({ InstanceProfileName, RoleName });
      return { ref: InstanceProfileName };
    }),
};

type Update = (
  ref: string,
  properties: Properties,
  connection: CloudFormationClientConfig,
) => Promise<unknown>;

/** The resources whose policies change from one version of zonewright to the next. */
export const CLOUDFORMATION_RESOURCE_UPDATERS: Readonly<Record<string, Update>> = {
  'AWS::S3::BucketPolicy': (_, properties, connection) =>
    CLOUDFORMATION_RESOURCE_CREATORS['AWS::S3::BucketPolicy']!(properties, connection),
  'AWS::IAM::ManagedPolicy': (PolicyArn, { PolicyDocument: document }, connection) =>
    using(new IAM(connection), (iam) =>
      iam.createPolicyVersion({ PolicyArn, PolicyDocument: JSON.stringify(document), SetAsDefault: true }),
    ),
  'AWS::IAM::Role': (RoleName, properties, connection) =>
    using(new IAM(connection), async (iam) => {
      const PolicyDocument = JSON.stringify(properties['AssumeRolePolicyDocument']);
      await iam.updateAssumeRolePolicy({ RoleName, PolicyDocument });
      await putPoliciesOfRole(iam, RoleName, properties);
    }),
};

async function putPoliciesOfRole(
  iam: IAM,
  RoleName: string,
  { ManagedPolicyArns = [], Policies = [] }: Properties,
): Promise<void> {
  for (const PolicyArn of ManagedPolicyArns as string[]) await iam.attachRolePolicy({ RoleName, PolicyArn });
  for (const { PolicyName, PolicyDocument } of Policies as { PolicyName: string; PolicyDocument: object }[])
    await iam.putRolePolicy({ RoleName, PolicyName, PolicyDocument: JSON.stringify(PolicyDocument) });
}
