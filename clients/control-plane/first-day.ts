/** One check for all that the first day needs of the account, because AWS can take days to answer each request for more. */
import { selfTestZoneFile, withExtraDirector } from '../self-test/zone.ts';
import { actionsDeniedToAdministrator, judgeDenials } from './account.ts';
import { type QuotaNeeds, quotaNameOf, quotaNeedsOf, quotaUses } from '../../planning/account/quotas.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { ClientError } from '../../connections/errors.ts';
import { isOnFreePlan } from '../../connections/account-plan.ts';
import { readZoneSpec } from '../../planning/zones/read-spec.ts';
import { planZoneOffline } from '../../planning/zones/offline-plan.ts';
import { listAvailabilityZones } from '../../planning/account/offers.ts';
import type { QuotaUsage } from '../../planning/account/vcpu-quotas.ts';
import type { ControlPlaneAccount } from './installer.ts';
import { readFirstZone, FIRST_ZONE_FILE } from './first-zone.ts';
import { controlPlaneQuotaNeeds } from './placement.ts';
import { deniedToCaller } from '../doctor/permissions.ts';
import { offerQuotaRequest, type AskUser, type MissingQuota } from './quota-requests.ts';
import { existingZones } from './zones.ts';
import { GROUP_ACTIONS } from './replacement-group.ts';
import { isAccessDenied } from '../../connections/aws.ts';

/** What the user's own credentials need for the Auto Scaling group, a zone, its secrets and the self-test, besides installing the control plane. */
const LATER_ACTIONS = [
  ...GROUP_ACTIONS,
  'ec2:DescribeSnapshots',
  'kms:Encrypt',
  's3:DeleteObjectVersion',
  's3:ListBucket',
  's3:ListBucketVersions',
  'servicequotas:GetServiceQuota',
];
const DOMAIN_ACTIONS = [
  'route53:GetHostedZone',
  'route53:ListHostedZones',
  'route53:ListHostedZonesByName',
  'route53:ListReusableDelegationSets',
];

const FREE_PLAN =
  'the account is on the free plan, which does not allow the instance types of bakes and zones: run "aws freetier upgrade-account-plan --account-plan-type PAID"';

const SMALL_ZONE: QuotaNeeds = { vpcs: 1, addresses: 1, instanceTypes: ['t3.small', 't3.small', 't3.small'] };

interface Shortfall {
  readonly text: string;
  /** Set if even the control plane cannot be installed. */
  readonly blocks?: 'refused' | 'usage' | undefined;
  readonly quota?: MissingQuota;
}

/**
 * Returns warnings about what a zone or the self-test would lack. With `ask`, offers to request each missing quota.
 *
 * @throws {ClientError} with everything that is lacking, if the control plane itself lacks something
 */
export async function checkFirstDay(
  account: ControlPlaneAccount,
  instanceType: string,
  ask?: AskUser,
): Promise<string[]> {
  const unchecked =
    (what: string) =>
    (error: unknown): Shortfall[] => [{ text: `cannot check ${what}: ${reasonOf(error)}` }];
  const found = await Promise.all([
    permissionShortfalls(account),
    planShortfalls(account).catch(unchecked("the account's plan")),
    quotaShortfalls(account, instanceType).catch(unchecked('the quotas')),
  ]);
  const all: Shortfall[] = [];
  for (const shortfall of found.flat()) {
    const request = shortfall.quota && (await offerQuotaRequest(account, shortfall.quota, ask));
    all.push(request ? { ...shortfall, text: `${shortfall.text}; ${request}` } : shortfall);
  }
  const kind = all.find(({ blocks }) => blocks)?.blocks;
  if (kind === undefined) return all.map(({ text }) => `warning: ${text}`);
  const lines = all.map(({ text }) => `\n  ${text}`);
  throw new ClientError(
    kind,
    `Cannot install the control plane in account ${account.caller.accountId}:${lines.join('')}`,
  );
}

const planShortfalls = async ({ aws, context }: ControlPlaneAccount): Promise<Shortfall[]> =>
  (await isOnFreePlan(aws, context)) ? [{ text: FREE_PLAN, blocks: 'refused' }] : [];

async function permissionShortfalls(account: ControlPlaneAccount): Promise<Shortfall[]> {
  const { aws, context, caller } = account;
  const now = await actionsDeniedToAdministrator(account);
  const actions = [...LATER_ACTIONS, ...(context.environment.publicDomain === false ? [] : DOMAIN_ACTIONS)];
  // If the caller may not simulate, `now` says so.
  const later = await deniedToCaller(aws, context.aws.region, caller.arn, actions).catch((error: unknown) =>
    isAccessDenied(error) ? [] : Promise.reject(error),
  );
  const { refusal, doubts } = judgeDenials(caller.arn, [...now, ...later]);
  const blocks = judgeDenials(caller.arn, now).refusal === undefined ? undefined : ('refused' as const);
  return [
    ...(refusal === undefined
      ? []
      : [
          {
            text: `${refusal}: use the credentials of an administrator, with MFA if your policies require it`,
            blocks,
          },
        ]),
    ...doubts.map((text) => ({ text })),
  ];
}

async function firstZone(account: ControlPlaneAccount): Promise<readonly [name: string, needs: QuotaNeeds]> {
  const spec = await readFirstZone(account);
  return spec
    ? [`the zone in ${FIRST_ZONE_FILE}`, quotaNeedsOf(planZoneOffline(spec).steps)]
    : ['a small zone', SMALL_ZONE];
}

async function quotaShortfalls(account: ControlPlaneAccount, instanceType: string): Promise<Shortfall[]> {
  const { aws, context } = account;
  const contents = selfTestZoneFile(context, 15, await listAvailabilityZones(aws));
  const { spec } = await readZoneSpec({ name: 'the zone of the self-test', contents });
  // A builder is gone before its machines start, and needs no more than they do.
  const parts = [
    ['the control plane', await controlPlaneQuotaNeeds(account, instanceType)] as const,
    ...((await existingZones(account)).length > 0 ? [] : [await firstZone(account)]),
    ['the self-test', quotaNeedsOf(withExtraDirector(planZoneOffline(spec).steps))] as const,
  ];
  const uses: (QuotaUsage & { readonly name: string })[] = [];
  for (const [name, needs] of parts)
    for (const use of await quotaUses(aws, context, { ...needs, routes: { there: 0, more: 0 } }))
      uses.push({ ...use, name });
  return [...Map.groupBy(uses, ({ quotaCode }) => quotaCode).values()].flatMap((group) => {
    const { what, quotaCode, used, most, ...first } = group[0]!;
    const total = group.reduce((sum, { needed }) => sum + needed, used);
    if (total <= most) return [];
    const shares = [
      ...(used > 0 ? [`${used} in use`] : []),
      ...group.map(({ name, needed }) => `${needed} for ${name}`),
    ];
    return {
      text: `the quota of ${what} is ${most}: request ${total} in Service Quotas (${quotaCode}), which is ${shares.join(', ')}`,
      blocks: first.name === 'the control plane' && used + first.needed > most ? 'usage' : undefined,
      quota: { name: quotaNameOf(quotaCode), what, present: most, wanted: total },
    };
  });
}
