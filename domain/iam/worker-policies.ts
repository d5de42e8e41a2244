/**
 * Builds the IAM policies for zonewright's Temporal workers. Each kind of resource that zonewright manages (VPC,
 * subnet, instance and so on) declares the IAM actions needed to manage it, and the policies grant those actions.
 */
import { RESTORE_MARKERS_FOLDER } from '../operations/restore-marker.ts';
import { permissionsBoundaryArn } from '../aws/account-names.ts';
import { ECR_PULL_ACTIONS } from '../aws/ecr.ts';
import { partitionOf } from '../aws/partitions.ts';
import { TAG_RESTRICTED_ACTIONS, type IamPolicyName } from '../aws/worker-roles.ts';
import type { ReplicaSettings } from '../context.ts';
import { PAYLOAD_KEY_ENCRYPTION_CONTEXT } from '../payload-encryption.ts';
import { kinds, PKI_KINDS, resources, KINDS_HANDLED_ON_BORDER, type Kind } from '../resources/index.ts';
import { BALANCER_PREFIX } from '../resources/load-balancer.ts';
import { SECRETS_KMS_KEY_ALIAS, storeKmsPolicyStatement } from '../store/keys.ts';
import { ebsKmsPolicyStatement } from '../aws/volume-keys.ts';
import { CLOUD_ROLES, controllerPolicyStatements } from '../zone/spec/cloud-roles.ts';
import { replicaWorkerStatements } from './replica-policies.ts';
import { ISSUER_KEYS_KEY, tokenIssuerBucket } from '../aws/token-issuer.ts';
import { PRIVATE_DOMAIN } from '../zone/dns/private-names.ts';
import {
  DENY_CONTROL_PLANE_RESOURCES,
  denyForeignMachines,
  IS_OWN_RESOURCE,
  ownEc2Statements,
} from './ec2-statements.ts';
import { LOGIN_SETTINGS_KEY } from '../users/login-settings.ts';
import type { Policy, PolicyResourceScope, PolicyStatement } from './policy.ts';

export type { Policy, PolicyStatement } from './policy.ts';

export function workerPolicy(host: IamPolicyName, place: PolicyAccountContext): Policy {
  const actions = kinds
    .filter((kind) => hostOf(kind) === host)
    .flatMap((kind): readonly string[] => resources[kind].actions);
  const { tagged = [], others = [] } = Object.groupBy(
    new Set([...actions, ...EXTRA_ACTIONS[host]]),
    (action) => (TAG_RESTRICTED_ACTIONS.test(action) ? 'tagged' : 'others'),
  );
  const actionsByScope = Map.groupBy(others, (action) => JSON.stringify(scopeOfAction(action, host, place)));
  const allowed = [...actionsByScope].map(([scope, Action]): PolicyStatement => ({
    Effect: 'Allow',
    Action: Action.toSorted(),
    ...(JSON.parse(scope) as PolicyResourceScope),
  }));
  return {
    Version: '2012-10-17',
    Statement: [
      // First, so that they are in the first managed policy if the statements are split.
      ...(host === 'aws' || host === 'zone' ? controlPlaneDenyStatements(place) : []),
      ...allowed,
      ...(host === 'workflows' ? [] : [storeKmsPolicyStatement(place)]),
      ...(host === 'zone'
        ? [
            ...controllerPolicyStatements(CLOUD_ROLES, place),
            machineDenyStatement(place),
            denyForeignMachines(place),
          ]
        : []),
      ...(host === 'aws'
        ? [...ownEc2Statements(tagged.toSorted(), place), ebsKmsPolicyStatement(place)]
        : []),
      ...(host === 'aws' || host === 'pki' ? [issuerKeysStatement(place)] : []),
      ...(host === 'zone-proxy' ? [loginSettingsStatement(place)] : []),
      ...(host === 'pki' && place.replica ? replicaWorkerStatements(place.replica, place) : []),
      ...(host === 'zone' ? [] : payloadKeyStatements(place)),
    ],
  };
}

/** Allows publishing the service account keys of zones with `awsRoles`. */
const issuerKeysStatement = (place: PolicyAccountContext): PolicyStatement => ({
  Effect: 'Allow',
  Action: ['s3:GetObject', 's3:PutObject'],
  ...below({ ...place, bucket: tokenIssuerBucket(place.bucket) }, [ISSUER_KEYS_KEY]),
});

const loginSettingsStatement = (place: PolicyAccountContext): PolicyStatement => ({
  Effect: 'Allow',
  Action: ['s3:GetObject', 's3:PutObject'],
  ...below(place, [LOGIN_SETTINGS_KEY]),
});

/** Allows decrypting the payload keys, and nothing else that the same KMS keys protect. */
function payloadKeyStatements({ payloadKmsKeys = [] }: PolicyAccountContext): PolicyStatement[] {
  if (payloadKmsKeys.length === 0) return [];
  const StringEquals = { 'kms:EncryptionContext:purpose': PAYLOAD_KEY_ENCRYPTION_CONTEXT.purpose };
  return [
    { Effect: 'Allow', Action: ['kms:Decrypt'], Resource: payloadKmsKeys, Condition: { StringEquals } },
  ];
}

/** IAM's limit for a managed policy, in characters without white space. */
const MANAGED_POLICY_LIMIT = 6_144;

/**
 * With these wildcards, the `aws` worker usually needs one managed policy, as scripts expect. They add only Describe and
 * List actions.
 */
const WILDCARDS = `ec2:DescribeInstanceType* ec2:DescribeNetwork* ec2:DescribeTransitGateway* ec2:DescribeVpc*
  elasticloadbalancing:Describe* route53:ListHostedZones* s3:ListBucket* servicequotas:Get*ServiceQuota
  kms:ReEncrypt*`.split(/\s+/);

/** These also add changes, so they are only for statements on zonewright's own resources. */
const OWN_RESOURCE_WILDCARDS =
  `ec2:Associate* ec2:Attach* ec2:Authorize* ec2:Create* ec2:Delete* ec2:Disassociate* ec2:Modify*Attribute ec2:Revoke*
  ec2:*Instances elasticloadbalancing:*`.split(/\s+/);

export function abbreviated(statement: PolicyStatement): PolicyStatement {
  const isOnOwnResources =
    statement.Condition === IS_OWN_RESOURCE ||
    statement.Resource.every((one) => one.endsWith(`/${BALANCER_PREFIX}*`));
  const wildcards = isOnOwnResources ? OWN_RESOURCE_WILDCARDS : WILDCARDS;
  const shorten = (action: string): string =>
    wildcards.find((one) => new RegExp(`^${one.replace('*', '.*')}$`).test(action)) ?? action;
  return { ...statement, Action: [...new Set(statement.Action.map(shorten))] };
}

/**
 * Splits a worker's IAM policy into managed policies that fit IAM's size limit, keyed by name: `aws`, `aws-2` and so
 * on.
 */
export function managedPolicies(host: IamPolicyName, place: PolicyAccountContext): Record<string, Policy> {
  const { Version, Statement } = workerPolicy(host, place);
  const parts: PolicyStatement[][] = [];
  for (const statement of host === 'aws' ? Statement.map(abbreviated) : Statement) {
    const last = parts.at(-1);
    if (last && JSON.stringify({ Version, Statement: [...last, statement] }).length <= MANAGED_POLICY_LIMIT)
      last.push(statement);
    else parts.push([statement]);
  }
  return Object.fromEntries(
    parts.map((part, index) => [index === 0 ? host : `${host}-${index + 1}`, { Version, Statement: part }]),
  );
}

const hostOf = (kind: Kind): IamPolicyName | undefined => {
  if ((PKI_KINDS as readonly Kind[]).includes(kind)) return 'pki';
  return (KINDS_HANDLED_ON_BORDER as readonly Kind[]).includes(kind) ? undefined : 'aws';
};

/** Denies all machines, whatever their role, permission to overwrite a zone's CAs, lock document or manifest. */
const machineDenyStatement = ({ region, bucket }: PolicyAccountContext): PolicyStatement => ({
  Effect: 'Deny',
  Action: ['s3:PutObject'],
  Resource: ['pki/*', 'fence.json', 'manifest.json'].map(
    (key) => `arn:${partitionOf(region)}:s3:::${bucket}/zones/*/${key}`,
  ),
});

/** Only `aws` and `zone` need these: the other policies allow nothing that reaches the control plane. */
const controlPlaneDenyStatements = (place: PolicyAccountContext): PolicyStatement[] => [
  DENY_CONTROL_PLANE_RESOURCES,
  { Effect: 'Deny', Action: ['s3:*'], ...below(place, ['control-plane/*']) },
];

/** The prefixes in the zone store that each worker can read and write. */
const FOLDERS: Readonly<Record<IamPolicyName, readonly string[]>> = {
  aws: ['*'],
  pki: ['zones/*', 'machines/*', 'secrets/*', 'approvals/*'],
  keeper: ['zones/*/fence.json', `${RESTORE_MARKERS_FOLDER}*`],
  'zone-proxy': ['zones/*/pki/kubernetes/certificate.pem'],
  workflows: [],
  zone: ['*'],
};

/** The prefixes that a worker can only read. */
const READS: Readonly<Partial<Record<IamPolicyName, readonly string[]>>> = { keeper: ['operations/*'] };

/** The actions that each worker's mutations and queries need, beyond those that resource kinds declare. */
const EXTRA_ACTIONS: Readonly<Record<IamPolicyName, readonly string[]>> = {
  aws: [
    's3:ListBucket',
    's3:GetObjectVersion',
    'iam:UntagRole',
    'iam:UntagInstanceProfile',
    'elasticloadbalancing:RemoveTags',
    // For the checks of a hand-written input, which a client makes for every other input.
    'ec2:DescribeAvailabilityZones',
    'ec2:DescribeInstanceTypeOfferings',
    'ec2:DescribeInstanceTypes',
    'ec2:DescribeTransitGateways',
    's3:GetBucketPolicy',
    's3:GetBucketPublicAccessBlock',
    's3:GetBucketVersioning',
    's3:GetEncryptionConfiguration',
    'servicequotas:GetAWSDefaultServiceQuota',
    'servicequotas:GetServiceQuota',
  ],
  pki: ['s3:ListBucket'],
  keeper: ['s3:GetObject', 's3:PutObject', 's3:DeleteObjectVersion', 's3:ListBucket'],
  'zone-proxy': ['s3:GetObject', 's3:ListBucket'],
  workflows: [],
  zone: [
    's3:GetObject',
    's3:GetObjectVersion',
    's3:PutObject',
    's3:AbortMultipartUpload',
    ...ECR_PULL_ACTIONS,
    // For DNS-01 certificate challenges.
    'route53:ListHostedZonesByName',
    'route53:ListResourceRecordSets',
    'route53:GetChange',
    'route53:ChangeResourceRecordSets',
  ],
};

/** The region, account and zone store that a policy is for. */
export interface PolicyAccountContext {
  readonly region: string;
  readonly accountId: string;
  readonly regionalNames?: boolean;
  readonly bucket: string;
  /** The environment's domain. Without a domain, the `aws` worker can change no public DNS record. */
  readonly domain?: string;
  readonly replica?: ReplicaSettings | undefined;
  /** The ARNs of the KMS keys that protect the payload keys. */
  readonly payloadKmsKeys?: readonly string[];
}

type Rule = readonly [
  actions: RegExp,
  reach: (place: PolicyAccountContext, host: IamPolicyName) => PolicyResourceScope,
];

const arn = (service: string, path: string) => (place: PolicyAccountContext) =>
  `arn:${partitionOf(place.region)}:${service}:${path.replace('REGION', place.region).replace('ACCOUNT', place.accountId)}`;
const to =
  (...names: readonly ((place: PolicyAccountContext) => string)[]) =>
  (place: PolicyAccountContext): PolicyResourceScope => ({ Resource: names.map((name) => name(place)) });
/** The scope `Resource: *`, for actions that do not support resource-level permissions. */
const ANYWHERE = (): PolicyResourceScope => ({ Resource: ['*'] });

// Statements list several resource types to keep the policy small. That is safe: an action ignores other types' ARNs.
const ROLES = to(arn('iam', ':ACCOUNT:role/zonewright/*'));
const HOSTED = to(arn('route53', '::hostedzone/*'));
const ROUTE53 = to(...['hostedzone', 'healthcheck', 'change'].map((type) => arn('route53', `::${type}/*`)));
const RECORD_TYPES = 'route53:ChangeResourceRecordSetsRecordTypes';
const RECORD_NAMES = 'route53:ChangeResourceRecordSetsNormalizedRecordNames';
const KEYS = to(arn('kms', 'REGION:ACCOUNT:key/*'));

const below = (
  { region, bucket }: PolicyAccountContext,
  folders: readonly string[],
): PolicyResourceScope => ({
  Resource: folders.map((folder) => `arn:${partitionOf(region)}:s3:::${bucket}/${folder}`),
});

/** Route 53 has no tag conditions, and a zone's hosted zone has no id yet, so records are limited by name. */
function changeableRecords(place: PolicyAccountContext, host: IamPolicyName): PolicyResourceScope {
  const publicNames = place.domain ? [place.domain, `*.${place.domain}`] : [];
  const limits =
    host === 'zone'
      ? { [RECORD_TYPES]: ['TXT'], [RECORD_NAMES]: ['_acme-challenge.*'] }
      : { [RECORD_NAMES]: [...publicNames, `*.${PRIVATE_DOMAIN}`] };
  return { ...HOSTED(place), Condition: { 'ForAllValues:StringLike': limits } };
}

/** The resources and conditions of each action. The first matching rule applies, and every action must match one. */
const RULES: readonly Rule[] = [
  [
    /^s3:(ListBucket|GetBucket|GetEncryptionConfiguration)/,
    ({ region, bucket }) => ({ Resource: [`arn:${partitionOf(region)}:s3:::${bucket}`] }),
  ],
  [/^s3:GetObject$/, (place, host) => below(place, [...FOLDERS[host], ...(READS[host] ?? [])])],
  [/^s3:/, (place, host) => below(place, FOLDERS[host])],
  [/^iam:(ListRoles|ListInstanceProfiles)$/, ANYWHERE],
  // Allow these reads on any path: a role or profile that does not exist has no path, so checking for it would be
  // denied.
  [
    /^iam:(GetInstanceProfile|GetRole|GetRolePolicy|ListRoleTags)$/,
    to(arn('iam', ':ACCOUNT:role/*'), arn('iam', ':ACCOUNT:instance-profile/*')),
  ],
  [
    /^iam:PassRole$/,
    (place) => ({
      ...ROLES(place),
      Condition: { StringLike: { 'iam:PassedToService': 'ec2.amazonaws.com*' } },
    }),
  ],
  [
    /^iam:(CreateRole|PutRolePolicy)$/,
    (place) => ({
      ...ROLES(place),
      Condition: { StringEquals: { 'iam:PermissionsBoundary': permissionsBoundaryArn(place) } },
    }),
  ],
  [
    /^iam:CreateServiceLinkedRole$/,
    to(
      arn('iam', ':ACCOUNT:role/aws-service-role/elasticloadbalancing.*'),
      arn('iam', ':ACCOUNT:role/aws-service-role/transitgateway.*'),
      arn('iam', ':ACCOUNT:role/aws-service-role/spot.*'),
    ),
  ],
  [
    /^iam:/,
    to(arn('iam', ':ACCOUNT:role/zonewright/*'), arn('iam', ':ACCOUNT:instance-profile/zonewright/*')),
  ],
  [/^elasticloadbalancing:Describe|^ec2:GetSubnetCidrReservations/, ANYWHERE],
  // IAM's documentation forbids a wildcard in place of these types.
  [
    /^elasticloadbalancing:/,
    to(
      ...['loadbalancer/*', 'listener/*', 'targetgroup'].map((type) =>
        arn('elasticloadbalancing', `REGION:ACCOUNT:${type}/${BALANCER_PREFIX}*`),
      ),
    ),
  ],
  [/^ec2:Describe|^servicequotas:Get/, ANYWHERE],
  [/^route53:(Create|List(?!ResourceRecordSets|TagsForResource))/, ANYWHERE],
  [/^route53:ChangeResourceRecordSets$/, changeableRecords],
  [/^route53:/, ROUTE53],
  // ECR access includes registries of other accounts. Each zone's role narrows it to the registries that the zone uses.
  [/^ecr:GetAuthorizationToken$/, ANYWHERE],
  [/^ecr:/, to(arn('ecr', '*:*:repository/*'))],
  [/^kms:(CreateKey|ListAliases)$/, ANYWHERE],
  [
    /^kms:CreateAlias$/,
    to(arn('kms', `REGION:ACCOUNT:${SECRETS_KMS_KEY_ALIAS}`), arn('kms', 'REGION:ACCOUNT:key/*')),
  ],
  [
    /^kms:/,
    (place) => ({
      ...KEYS(place),
      Condition: { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': [SECRETS_KMS_KEY_ALIAS] } },
    }),
  ],
];

function scopeOfAction(
  action: string,
  host: IamPolicyName,
  place: PolicyAccountContext,
): PolicyResourceScope {
  const [, scope] = RULES.find(([actions]) => actions.test(action)) ?? [];
  if (scope === undefined) throw new Error(`No policy rule defines the resources for the action "${action}"`);
  return scope(place, host);
}
