/**
 * The CloudFormation template that prepares an account for its first zone: the zone store, the KMS key for secrets, the
 * environment's hosted zone, an IAM role and policy for each worker, and the roles of builders and the control plane.
 * https://docs.aws.amazon.com/AWSCloudFormation/latest/TemplateReference/
 */
import { iamName, workerRoleName, slackRoleName } from '../aws/account-names.ts';
import { ec2Principal, partitionOf } from '../aws/partitions.ts';
import { iamPolicyNamesFor, workerRolesFor } from '../aws/worker-roles.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../store/keys.ts';
import { storeLifecycleRules } from '../store/lifecycle.ts';
import { managedPolicies, type PolicyAccountContext } from './worker-policies.ts';
import { builderRoleName } from '../resources/builder-policy.ts';
import { ALLOWED_NETWORKS_POLICY, allowedNetworksPolicy } from './allowed-networks.ts';
import { CONTROL_PLANE_ROLE } from '../control-plane/machine.ts';
import { controlPlanePolicy } from './control-plane-policy.ts';
import { userPolicy } from './client-policies.ts';

/** The CloudFormation stack's name. */
export const STACK_NAME = 'zonewright';

/** Resources that are retained when the stack is deleted, and that may exist before it is created. */
const RETAINED_RESOURCES = ['Store', 'SealingKey', 'Domain'] as const;
export type RetainedResource = (typeof RETAINED_RESOURCES)[number];

export interface AccountSpec extends PolicyAccountContext {
  /** The environment's domain. */
  readonly domain: string;
  /** The ids of the VPCs, route tables and transit gateways that zones may be connected to. */
  readonly allowedNetworks?: readonly string[];
  readonly keepOldVersionsDays?: number;
  /** Resources that already exist outside the stack. The template leaves them out. */
  readonly present: readonly RetainedResource[];
}

export interface StackResource {
  readonly Type: string;
  readonly DeletionPolicy?: 'RetainExceptOnCreate';
  readonly UpdateReplacePolicy?: 'Retain';
  readonly Properties: Readonly<Record<string, unknown>>;
}

export interface StackTemplate {
  readonly AWSTemplateFormatVersion: '2010-09-09';
  readonly Description: string;
  readonly Parameters: object;
  readonly Conditions?: object;
  readonly Resources: Readonly<Record<string, StackResource>>;
  readonly Outputs: Readonly<Record<string, { readonly Value: unknown }>>;
}

/** The stack parameter that lists the ARNs allowed to assume the worker roles. Stack updates keep its value. */
export const TRUSTED_ARNS_PARAMETER = 'Trusted';

export function accountStackTemplate(spec: AccountSpec): StackTemplate {
  const parts = {
    Store: bucketResources(spec, {
      LifecycleConfiguration: { Rules: storeLifecycleRules(spec.keepOldVersionsDays) },
    }),
    SealingKey: keyResources(SECRETS_KMS_KEY_ALIAS, 'Seals secrets of zones'),
    Domain: hostedZone(spec),
  };
  const retained = RETAINED_RESOURCES.filter((one) => !spec.present.includes(one)).map((one) => parts[one]);
  return {
    AWSTemplateFormatVersion: '2010-09-09',
    Description: `AWS resources that zonewright needs to manage the environment ${spec.domain}`,
    Parameters: {
      [TRUSTED_ARNS_PARAMETER]: {
        Type: 'CommaDelimitedList',
        Default: '',
        Description:
          'ARNs of the IAM principals that may assume the roles of the Temporal workers, in addition to EC2 instances',
      },
    },
    Conditions: {
      OthersAreTrusted: {
        'Fn::Not': [{ 'Fn::Equals': [{ 'Fn::Join': ['', { Ref: TRUSTED_ARNS_PARAMETER }] }, ''] }],
      },
    },
    Resources: Object.assign(
      {},
      ...retained,
      policies(spec),
      roles(spec),
      builderRole(spec),
      controlPlaneRole(spec),
    ) as StackTemplate['Resources'],
    Outputs: {
      Bucket: { Value: spec.bucket },
      ...(spec.regionalNames && { RegionalNames: { Value: 'true' } }),
      ...(spec.present.includes('Domain')
        ? {}
        : { NameServers: { Value: { 'Fn::Join': [',', { 'Fn::GetAtt': ['Domain', 'NameServers'] }] } } }),
    },
  };
}

/** Retains a resource, except when the stack's first creation is rolled back. */
const RETAIN = { DeletionPolicy: 'RetainExceptOnCreate', UpdateReplacePolicy: 'Retain' } as const;

/** Resources for a private, versioned, encrypted bucket that accepts only TLS, with further properties and statements. */
export const bucketResources = (
  { bucket, region }: Pick<AccountSpec, 'bucket' | 'region'>,
  properties: object = {},
  statements: readonly object[] = [],
): Record<string, StackResource> => {
  const arn = `arn:${partitionOf(region)}:s3:::${bucket}`;
  return {
    Store: {
      Type: 'AWS::S3::Bucket',
      ...RETAIN,
      Properties: {
        BucketName: bucket,
        VersioningConfiguration: { Status: 'Enabled' },
        PublicAccessBlockConfiguration: {
          BlockPublicAcls: true,
          IgnorePublicAcls: true,
          BlockPublicPolicy: true,
          RestrictPublicBuckets: true,
        },
        BucketEncryption: {
          ServerSideEncryptionConfiguration: [
            { ServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256' }, BucketKeyEnabled: true },
          ],
        },
        ...properties,
      },
    },
    StorePolicy: {
      Type: 'AWS::S3::BucketPolicy',
      ...RETAIN,
      Properties: {
        Bucket: { Ref: 'Store' },
        PolicyDocument: {
          Version: '2012-10-17',
          Statement: [
            {
              Effect: 'Deny',
              Principal: '*',
              Action: 's3:*',
              Resource: [arn, `${arn}/*`],
              Condition: { Bool: { 'aws:SecureTransport': 'false' } },
            },
            ...statements,
          ],
        },
      },
    },
  };
};

export const keyResources = (AliasName: string, Description: string): Record<string, StackResource> => ({
  SealingKey: {
    Type: 'AWS::KMS::Key',
    ...RETAIN,
    Properties: { Description, EnableKeyRotation: true },
  },
  SealingKeyAlias: {
    Type: 'AWS::KMS::Alias',
    ...RETAIN,
    Properties: { AliasName, TargetKeyId: { Ref: 'SealingKey' } },
  },
});

const hostedZone = ({ domain }: AccountSpec): Record<string, StackResource> => ({
  Domain: { Type: 'AWS::Route53::HostedZone', ...RETAIN, Properties: { Name: domain } },
});

/** Turns `zone-proxy` into `ZoneProxy`, because logical ids allow only letters and digits. */
const logicalName = (name: string): string =>
  name.replace(/(^|-)(\w)/g, (_, _dash, letter: string) => letter.toUpperCase());

const policies = (spec: AccountSpec): Record<string, StackResource> =>
  Object.fromEntries(
    iamPolicyNamesFor(spec.payloadKmsKeys)
      .flatMap((host) => Object.entries(managedPolicies(host, spec)))
      .map(([name, PolicyDocument]): [string, StackResource] => [
        `${logicalName(name)}Policy`,
        {
          Type: 'AWS::IAM::ManagedPolicy',
          Properties: { ManagedPolicyName: iamName(name, spec), Path: '/zonewright/', PolicyDocument },
        },
      ]),
  );

const roles = (spec: AccountSpec): Record<string, StackResource> =>
  Object.fromEntries(
    workerRolesFor(spec.payloadKmsKeys).flatMap((host): [string, StackResource][] => {
      const name = logicalName(host);
      const trust = (Principal: object) => ({ Effect: 'Allow', Principal, Action: 'sts:AssumeRole' });
      const others = trust({ AWS: { Ref: TRUSTED_ARNS_PARAMETER } });
      const Statement = [
        trust({ Service: ec2Principal(spec.region) }),
        trust({ AWS: { 'Fn::GetAtt': ['ControlPlaneRole', 'Arn'] } }),
        { 'Fn::If': ['OthersAreTrusted', others, { Ref: 'AWS::NoValue' }] },
      ];
      const Properties = {
        RoleName: workerRoleName(host, spec),
        AssumeRolePolicyDocument: { Version: '2012-10-17', Statement },
        ManagedPolicyArns: Object.keys(managedPolicies(host, spec)).map((policy) => ({
          Ref: `${logicalName(policy)}Policy`,
        })),
        ...(host === 'aws' && {
          Policies: [
            {
              PolicyName: ALLOWED_NETWORKS_POLICY,
              PolicyDocument: allowedNetworksPolicy(spec.allowedNetworks ?? [], spec),
            },
          ],
        }),
      };
      const profile = { InstanceProfileName: workerRoleName(host, spec), Roles: [{ Ref: `${name}Role` }] };
      return [
        [`${name}Role`, { Type: 'AWS::IAM::Role', Properties }],
        [`${name}Profile`, { Type: 'AWS::IAM::InstanceProfile', Properties: profile }],
      ];
    }),
  );

function builderRole({ region }: AccountSpec): Record<string, StackResource> {
  const name = builderRoleName(region);
  const Path = '/zonewright/';
  const Statement = [
    { Effect: 'Allow', Principal: { Service: ec2Principal(region) }, Action: 'sts:AssumeRole' },
  ];
  return {
    BuilderRole: {
      Type: 'AWS::IAM::Role',
      Properties: {
        RoleName: name,
        Path,
        AssumeRolePolicyDocument: { Version: '2012-10-17', Statement },
        PermissionsBoundary: { Ref: 'ZonePolicy' },
      },
    },
    BuilderProfile: {
      Type: 'AWS::IAM::InstanceProfile',
      Properties: { InstanceProfileName: name, Path, Roles: [{ Ref: 'BuilderRole' }] },
    },
  };
}

/** The role is outside the path `/zonewright/`, so the `aws` worker can neither change it nor give it to a machine. */
function controlPlaneRole(spec: AccountSpec): Record<string, StackResource> {
  const name = iamName(CONTROL_PLANE_ROLE, spec);
  const Statement = [
    { Effect: 'Allow', Principal: { Service: ec2Principal(spec.region) }, Action: 'sts:AssumeRole' },
  ];
  return {
    ControlPlaneRole: {
      Type: 'AWS::IAM::Role',
      Properties: {
        RoleName: name,
        AssumeRolePolicyDocument: { Version: '2012-10-17', Statement },
        Policies: [{ PolicyName: 'control-plane', PolicyDocument: controlPlanePolicy(spec) }],
      },
    },
    SlackRole: {
      Type: 'AWS::IAM::Role',
      Properties: {
        RoleName: slackRoleName(spec),
        AssumeRolePolicyDocument: {
          Version: '2012-10-17',
          Statement: [
            {
              Effect: 'Allow',
              Principal: { AWS: { 'Fn::GetAtt': ['ControlPlaneRole', 'Arn'] } },
              Action: 'sts:AssumeRole',
            },
          ],
        },
        Policies: [{ PolicyName: 'user', PolicyDocument: userPolicy(spec) }],
      },
    },
    ControlPlaneProfile: {
      Type: 'AWS::IAM::InstanceProfile',
      Properties: { InstanceProfileName: name, Roles: [{ Ref: 'ControlPlaneRole' }] },
    },
  };
}
