/** The IAM policies of users and pipelines. They only plan and upload: the Temporal workers make every change. */
import { PROOF_PUBLIC_KEY } from '../approvals/proof-store.ts';
import { partitionOf } from '../aws/partitions.ts';
import { ISSUER_KEYS_KEY, STS_AUDIENCE, tokenIssuerBucket } from '../aws/token-issuer.ts';
import { BUNDLES_FOLDER } from '../services/spec/deployment.ts';
import { SECRETS_KMS_KEY_ALIAS, storeKmsPolicyStatement } from '../store/keys.ts';
import {
  workerPolicy,
  type Policy,
  type PolicyAccountContext,
  type PolicyStatement,
} from './worker-policies.ts';
import { LOGIN_SETTINGS_KEY } from '../users/login-settings.ts';
import { workerRoleArn } from '../aws/account-names.ts';

const words = (text: string): string[] => text.split(/\s+/);

const bucketArn = ({ region, bucket }: PolicyAccountContext): string =>
  `arn:${partitionOf(region)}:s3:::${bucket}`;

const onObjects = (
  place: PolicyAccountContext,
  Action: readonly string[],
  keys: readonly string[],
): PolicyStatement => ({
  Effect: 'Allow',
  Action,
  Resource: keys.map((key) => `${bucketArn(place)}/${key}`),
});

/** Lets a client seal the documents in a folder. No client can open them. */
const sealing = ({ region, accountId, bucket }: PolicyAccountContext, folder: string): PolicyStatement => ({
  Effect: 'Allow',
  Action: ['kms:Encrypt'],
  Resource: [`arn:${partitionOf(region)}:kms:${region}:${accountId}:key/*`],
  Condition: {
    'ForAnyValue:StringEquals': { 'kms:ResourceAliases': [SECRETS_KMS_KEY_ALIAS] },
    StringLike: { 'kms:EncryptionContext:place': `${bucket}/${folder}*` },
  },
});

/** What logging in and planning a release read. A secret's document has its versions, and values that KMS has sealed. */
const COMMON_READS = [
  LOGIN_SETTINGS_KEY,
  PROOF_PUBLIC_KEY,
  'machines/*/phase.json',
  'secrets/*.json',
  `${BUNDLES_FOLDER}digest-key`,
  'zones/*/manifest.json',
];

const clientPolicy = (place: PolicyAccountContext, statements: readonly PolicyStatement[]): Policy => ({
  Version: '2012-10-17',
  // Like the `workflows` worker, a client decrypts the payload keys.
  Statement: [...statements, storeKmsPolicyStatement(place), ...workerPolicy('workflows', place).Statement],
});

/** @param zones the zones whose services the pipeline may read (default: all) */
export function pipelinePolicy(place: PolicyAccountContext, zones: readonly string[] = ['*']): Policy {
  const manifests = ['*.sealed', '*.receipt', 'digest-key'].map((name) => BUNDLES_FOLDER + name);
  const records = zones.flatMap((zone) => [`zones/${zone}/services.json`, `zones/${zone}/revisions/*`]);
  return clientPolicy(place, [
    // Without this permission, S3 reports a missing object as forbidden.
    { Effect: 'Allow', Action: ['s3:ListBucket'], Resource: [bucketArn(place)] },
    onObjects(place, ['s3:GetObject'], [...COMMON_READS, ...records]),
    {
      ...onObjects(place, ['s3:PutObject'], ['services/*.json', ...manifests]),
      // All applications share these folders, so a pipeline must not overwrite an object.
      Condition: { Null: { 's3:if-none-match': 'false' } },
    },
    sealing(place, BUNDLES_FOLDER),
    { Effect: 'Allow', Action: ['ec2:DescribeImages'], Resource: ['*'] },
  ]);
}

/** Leaves out snapshots, HTTPS keys, host invitations and the control plane's state. KMS seals the keys in `pki/`. */
const USER_READS =
  words(`attached/* audit/* bakes/* environment.json machines/*/certificates.json machines/*/log
  operations/* recipes/* resources/* schedules/* services/* watches/* zones/*/access/* zones/*/backups/*.json
  zones/*/backups/*/rolled-back zones/*/fence.json zones/*/pki/* zones/*/revisions/*
  zones/*/services.json`);
const USER_UPLOADS = words(`recipes/* resources/* secrets/* services/* zones/*/backups/retention.json`);
const USER_SETTINGS = words(`schedules/* secrets/*.json watches/*`);

const BUCKET_READS = words(`s3:GetBucketPolicy s3:GetBucketPublicAccessBlock s3:GetBucketVersioning
  s3:GetEncryptionConfiguration s3:ListBucket s3:ListBucketVersions`);

const ACCOUNT_READS = words(`ec2:DescribeAddresses ec2:DescribeAvailabilityZones ec2:DescribeImages
  ec2:DescribeInstanceTypeOfferings ec2:DescribeInstanceTypes ec2:DescribeInstances ec2:DescribeRouteTables
  ec2:DescribeTransitGatewayVpcAttachments ec2:DescribeTransitGateways ec2:DescribeVolumes ec2:DescribeVpcs
  route53:GetHostedZone route53:ListHostedZones route53:ListHostedZonesByName route53:ListResourceRecordSets
  route53:ListReusableDelegationSets servicequotas:GetAWSDefaultServiceQuota servicequotas:GetServiceQuota`);

export const viewerPolicy = (place: PolicyAccountContext): Policy => clientPolicy(place, userReads(place));

export const userPolicy = (place: PolicyAccountContext): Policy =>
  clientPolicy(place, [
    ...userReads(place),
    onObjects(place, ['s3:PutObject'], USER_UPLOADS),
    onObjects(place, ['s3:DeleteObject', 's3:DeleteObjectVersion', 's3:PutObject'], USER_SETTINGS),
    sealing(place, 'secrets/'),
  ]);

const userReads = (place: PolicyAccountContext): PolicyStatement[] => [
  { Effect: 'Allow', Action: BUCKET_READS, Resource: [bucketArn(place)] },
  onObjects(place, ['s3:GetObject'], [...COMMON_READS, ...USER_READS]),
  // For the backups that a delete marker hides.
  onObjects(place, ['s3:GetObjectVersion'], ['zones/*/backups/*.json']),
  onObjects({ ...place, bucket: tokenIssuerBucket(place.bucket) }, ['s3:GetObject'], [ISSUER_KEYS_KEY]),
  { Effect: 'Allow', Action: ACCOUNT_READS, Resource: ['*'] },
  // A plan reads which networks were named to `aws setup`.
  { Effect: 'Allow', Action: ['iam:GetRolePolicy'], Resource: [`${workerRoleArn('aws', place)}*`] },
  {
    Effect: 'Allow',
    Action: ['ec2:GetConsoleOutput'],
    Resource: [`arn:${partitionOf(place.region)}:ec2:${place.region}:${place.accountId}:instance/*`],
    Condition: { Null: { 'aws:ResourceTag/zonewright:operation': 'false' } },
  },
];

const GITHUB_ISSUER = 'token.actions.githubusercontent.com';

/**
 * The trust policy of a role for GitHub Actions. A pull request can edit the workflow, so it must not get the identity that
 * releases: each event can take only the session name that equals the event's name.
 *
 * @param repository `<owner>/<name>`
 */
export function githubTrustPolicy(
  { region, accountId }: PolicyAccountContext,
  repository: string,
  branch: string,
): object {
  const subjects = { pull_request: 'pull_request', push: `ref:refs/heads/${branch}` };
  return {
    Version: '2012-10-17',
    Statement: Object.entries(subjects).map(([event, subject]) => ({
      Effect: 'Allow',
      Principal: { Federated: `arn:${partitionOf(region)}:iam::${accountId}:oidc-provider/${GITHUB_ISSUER}` },
      Action: 'sts:AssumeRoleWithWebIdentity',
      Condition: {
        StringEquals: {
          [`${GITHUB_ISSUER}:aud`]: STS_AUDIENCE,
          [`${GITHUB_ISSUER}:sub`]: `repo:${repository}:${subject}`,
          'sts:RoleSessionName': event,
        },
      },
    })),
  };
}
