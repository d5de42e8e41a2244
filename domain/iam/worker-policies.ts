/** IAM policies of the workers, made of what each kind of resource declares that it calls. */
import { boundaryArn } from '../aws/account-names.ts';
import { PULLING } from '../aws/ecr.ts';
import { partitionOf } from '../aws/partitions.ts';
import { NEEDS_OUR_TAG, type PolicyHost } from '../aws/worker-roles.ts';
import { kinds, PKI_KINDS, resources, ZONE_KINDS, type Kind } from '../resources/index.ts';
import { BALANCER_PREFIX } from '../resources/load-balancer.ts';
import { SEALING_KEY, storeKeys } from '../store/keys.ts';
import { volumeKeys } from '../aws/volume-keys.ts';
import { CLOUD_ROLES, cloudStatements } from '../zone/spec/cloud-roles.ts';

export interface PolicyStatement extends Reach {
  readonly Effect: 'Allow' | 'Deny';
  readonly Action: readonly string[];
}

export interface Policy {
  readonly Version: '2012-10-17';
  readonly Statement: readonly PolicyStatement[];
}

export function workerPolicy(host: PolicyHost, place: PolicyPlace): Policy {
  const actions = kinds
    .filter((kind) => hostOf(kind) === host)
    .flatMap((kind): readonly string[] => resources[kind].actions);
  const reaches = Map.groupBy(new Set([...actions, ...ALSO[host]]), (action) =>
    JSON.stringify(reachOf(action, host, place)),
  );
  const allowed = [...reaches].map(([reach, Action]): PolicyStatement => ({
    Effect: 'Allow',
    Action: Action.toSorted(),
    ...(JSON.parse(reach) as Reach),
  }));
  return {
    Version: '2012-10-17',
    Statement: [
      ...allowed,
      storeKeys(place),
      ...(host === 'zone' ? [...cloudStatements(CLOUD_ROLES, place), neverByMachines(place)] : []),
      ...(host === 'aws' ? [tagsAtCreation(place), volumeKeys(place)] : []),
    ],
  };
}

/** IAM's limit for a managed policy, in characters without white space. */
const MANAGED_POLICY_LIMIT = 6_144;

/** A host's policy as managed policies, by name: `aws`, and `aws-2` for the statements that do not fit into it. */
export function managedPolicies(host: PolicyHost, place: PolicyPlace): Record<string, Policy> {
  const { Version, Statement } = workerPolicy(host, place);
  const parts: PolicyStatement[][] = [];
  for (const statement of Statement) {
    const last = parts.at(-1);
    if (last && JSON.stringify({ Version, Statement: [...last, statement] }).length <= MANAGED_POLICY_LIMIT)
      last.push(statement);
    else parts.push([statement]);
  }
  return Object.fromEntries(
    parts.map((part, index) => [index === 0 ? host : `${host}-${index + 1}`, { Version, Statement: part }]),
  );
}

const hostOf = (kind: Kind): PolicyHost | undefined => {
  if ((PKI_KINDS as readonly Kind[]).includes(kind)) return 'pki';
  return (ZONE_KINDS as readonly Kind[]).includes(kind) ? undefined : 'aws';
};

/** Whatever role somebody gives to a machine: who signs, who may change a zone, and what it is made of. */
const neverByMachines = ({ region, bucket }: PolicyPlace): PolicyStatement => ({
  Effect: 'Deny',
  Action: ['s3:PutObject'],
  Resource: ['pki/*', 'fence.json', 'manifest.json'].map(
    (key) => `arn:${partitionOf(region)}:s3:::${bucket}/zones/*/${key}`,
  ),
});

const tagsAtCreation = (place: PolicyPlace): PolicyStatement => ({
  Effect: 'Allow',
  Action: ['ec2:CreateTags'],
  ...MACHINERY(place),
  Condition: { Null: { 'ec2:CreateAction': 'false' } },
});

// What hosts need beside what the kinds of resources declare.

/** Folders of the zone store that a host works in. */
const FOLDERS: Readonly<Record<PolicyHost, readonly string[]>> = {
  aws: ['*'],
  pki: ['zones/*', 'machines/*', 'secrets/*'],
  keeper: ['zones/*/fence.json'],
  'zone-proxy': ['zones/*/pki/kubernetes/certificate.pem'],
  zone: ['*'],
};

/** Those that it only reads. */
const READS: Readonly<Partial<Record<PolicyHost, readonly string[]>>> = { keeper: ['operations/*'] };

/** Beside what kinds declare: what acts and looks of the host call. */
const ALSO: Readonly<Record<PolicyHost, readonly string[]>> = {
  aws: [
    's3:ListBucket',
    's3:GetObjectVersion',
    'iam:UntagRole',
    'iam:UntagInstanceProfile',
    'elasticloadbalancing:RemoveTags',
  ],
  pki: ['s3:ListBucket'],
  keeper: ['s3:GetObject', 's3:PutObject', 's3:DeleteObjectVersion', 's3:ListBucket'],
  'zone-proxy': ['s3:GetObject', 's3:ListBucket'],
  zone: [
    's3:GetObject',
    's3:GetObjectVersion',
    's3:PutObject',
    's3:AbortMultipartUpload',
    ...PULLING,
    // For certificates by DNS.
    'route53:ListHostedZonesByName',
    'route53:ListResourceRecordSets',
    'route53:GetChange',
    'route53:ChangeResourceRecordSets',
  ],
};

// What an action may touch: whatever the first rule that knows it names. One that no rule knows is a fault of this table.

/** Where the workers work. */
export interface PolicyPlace {
  readonly region: string;
  readonly accountId: string;
  readonly bucket: string;
}

export interface Reach {
  readonly Resource: readonly string[];
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, readonly string[] | string>>>>;
}

type Rule = readonly [actions: RegExp, reach: (place: PolicyPlace, host: PolicyHost) => Reach];

const arn = (service: string, path: string) => (place: PolicyPlace) =>
  `arn:${partitionOf(place.region)}:${service}:${path.replace('REGION', place.region).replace('ACCOUNT', place.accountId)}`;
const to =
  (...names: readonly ((place: PolicyPlace) => string)[]) =>
  (place: PolicyPlace): Reach => ({ Resource: names.map((name) => name(place)) });
/** Actions that AWS knows no resource for. */
const ANYWHERE = (): Reach => ({ Resource: ['*'] });

// An action applies only to resources of its own types, so actions share statements: a managed policy has little room.
const ROLES = to(arn('iam', ':ACCOUNT:role/zonewright/*'));
/** ARNs of images and snapshots have no account. */
const MACHINERY = to(arn('ec2', 'REGION:ACCOUNT:*/*'), arn('ec2', 'REGION::*/*'));
const HOSTED = to(arn('route53', '::hostedzone/*'));
const ROUTE53 = to(...['hostedzone', 'healthcheck', 'change'].map((type) => arn('route53', `::${type}/*`)));
const RECORD_TYPES = 'route53:ChangeResourceRecordSetsRecordTypes';
const KEYS = to(arn('kms', 'REGION:ACCOUNT:key/*'));

const below = ({ region, bucket }: PolicyPlace, folders: readonly string[]): Reach => ({
  Resource: folders.map((folder) => `arn:${partitionOf(region)}:s3:::${bucket}/${folder}`),
});

const RULES: readonly Rule[] = [
  [/^s3:ListBucket/, ({ region, bucket }) => ({ Resource: [`arn:${partitionOf(region)}:s3:::${bucket}`] })],
  [/^s3:GetObject$/, (place, host) => below(place, [...FOLDERS[host], ...(READS[host] ?? [])])],
  [/^s3:/, (place, host) => below(place, FOLDERS[host])],
  [/^iam:(ListRoles|ListInstanceProfiles)$/, ANYWHERE],
  // IAM knows no path of what is not there yet, and denies it to whoever may only look below one.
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
      Condition: { StringEquals: { 'iam:PermissionsBoundary': boundaryArn(place) } },
    }),
  ],
  [/^iam:CreateServiceLinkedRole$/, to(arn('iam', ':ACCOUNT:role/aws-service-role/elasticloadbalancing.*'))],
  [
    /^iam:/,
    to(arn('iam', ':ACCOUNT:role/zonewright/*'), arn('iam', ':ACCOUNT:instance-profile/zonewright/*')),
  ],
  [/^elasticloadbalancing:Describe|^ec2:GetSubnetCidrReservations/, ANYWHERE],
  [/^elasticloadbalancing:/, to(arn('elasticloadbalancing', `REGION:ACCOUNT:*/${BALANCER_PREFIX}*`))],
  [/^ec2:Describe/, ANYWHERE],
  [
    // What somebody else made is neither stopped nor removed, nor tagged as ours.
    NEEDS_OUR_TAG,
    (place) => ({
      ...MACHINERY(place),
      Condition: { Null: { 'aws:ResourceTag/zonewright:operation': 'false' } },
    }),
  ],
  [/^ec2:/, MACHINERY],
  [/^route53:(Create|List(?!ResourceRecordSets|TagsForResource))/, ANYWHERE],
  [
    /^route53:ChangeResourceRecordSets$/,
    (place, host) =>
      host === 'zone'
        ? { ...HOSTED(place), Condition: { 'ForAllValues:StringEquals': { [RECORD_TYPES]: ['TXT'] } } }
        : ROUTE53(place),
  ],
  [/^route53:/, ROUTE53],
  // Registries of other accounts as well; a role names those that its zone may run images of.
  [/^ecr:GetAuthorizationToken$/, ANYWHERE],
  [/^ecr:/, to(arn('ecr', '*:*:repository/*'))],
  [/^kms:(CreateKey|ListAliases)$/, ANYWHERE],
  [/^kms:CreateAlias$/, to(arn('kms', `REGION:ACCOUNT:${SEALING_KEY}`), arn('kms', 'REGION:ACCOUNT:key/*'))],
  [/^kms:TagResource$/, KEYS],
  [
    // One that was made twice, never that which seals.
    /^kms:ScheduleKeyDeletion$/,
    (place) => ({ ...KEYS(place), Condition: { Null: { 'kms:ResourceAliases': 'true' } } }),
  ],
  [
    /^kms:/,
    (place) => ({
      ...KEYS(place),
      Condition: { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': [SEALING_KEY] } },
    }),
  ],
];

function reachOf(action: string, host: PolicyHost, place: PolicyPlace): Reach {
  const [, reach] = RULES.find(([actions]) => actions.test(action)) ?? [];
  if (reach === undefined) throw new Error(`No rule says what "${action}" may touch`);
  return reach(place, host);
}
