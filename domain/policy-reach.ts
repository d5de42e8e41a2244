/** What an action may touch: whatever the first rule that knows it names. One that no rule knows is a fault of this table. */
import { boundaryArn } from './account-names.ts';
import { partitionOf } from './partitions.ts';
import { NEEDS_OUR_TAG, type PolicyHost } from './policy-hosts.ts';
import { FOLDERS, READS } from './policy-needs.ts';
import { BALANCER_PREFIX } from './resources/load-balancer.ts';
import { SEALING_KEY } from './store-keys.ts';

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
export const MACHINERY = to(arn('ec2', 'REGION:ACCOUNT:*/*'), arn('ec2', 'REGION::*/*'));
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

export function reachOf(action: string, host: PolicyHost, place: PolicyPlace): Reach {
  const [, reach] = RULES.find(([actions]) => actions.test(action)) ?? [];
  if (reach === undefined) throw new Error(`No rule says what "${action}" may touch`);
  return reach(place, host);
}
