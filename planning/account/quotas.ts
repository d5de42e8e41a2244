/** Checks that planned resources fit into the account's service quotas. */
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { getServiceQuota, type QuotaName } from '../../connections/service-quotas.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { isRouteInFirstTable } from '../../domain/zone/steps/outside-steps.ts';
import { vCpuQuotaUses, type QuotaUsage, type VCpuNeeds } from './vcpu-quotas.ts';

export type { QuotaUsage };

type Aws = Pick<AwsClients, 'ec2' | 'sts'>;
type Place = Pick<ZonewrightContext, 'aws'>;
type VolumeType = 'gp3' | 'io2';

export interface QuotaNeeds extends VCpuNeeds {
  readonly vpcs: number;
  readonly addresses: number;
  /** Existing and additional routes in a route table: one for each worker node and each entry of `network.routes`. */
  readonly routes?: { readonly there: number; readonly more: number };
  /** The size of the new volumes of each type. Default: storage is not checked. */
  readonly storageGib?: Readonly<Record<VolumeType, number>>;
}

/** The quota that even the smallest zone needs, for checks that have no plan with exact numbers. */
export const MINIMUM_QUOTA_NEEDS: QuotaNeeds = { vpcs: 1, addresses: 1, instanceTypes: [] };

type Resource = Pick<PlannedStep, 'kind' | 'step'>;

const routesIn = (resources: readonly Resource[]): number =>
  resources.filter(
    ({ kind, step }) => kind === 'node-admission' || (kind === 'route' && isRouteInFirstTable(step)),
  ).length;

/** Computes how much of each quota the planned steps need. @param made the resources that the zone already has */
export const quotaNeedsOf = (steps: readonly PlannedStep[], made: readonly Resource[] = []): QuotaNeeds => ({
  routes: { there: routesIn(made), more: routesIn(steps) },
  vpcs: steps.filter(({ kind }) => kind === 'vpc').length,
  addresses: steps.filter(({ kind }) => kind === 'elastic-ip').length,
  instanceTypes: [],
  instances: steps.flatMap(({ kind, plan }) => (kind === 'instance' ? [plan as PlanOf<'instance'>] : [])),
});

export function storageNeedsOf(steps: readonly PlannedStep[]): Record<VolumeType, number> {
  const needs = { gp3: 0, io2: 0 };
  for (const { kind, plan } of steps) {
    const volume =
      kind === 'data-volume'
        ? (plan as PlanOf<'data-volume'>).volume
        : (plan as PlanOf<'instance'>).root?.volume;
    needs[volume?.type ?? 'gp3'] += volume?.sizeGib ?? 0;
  }
  return needs;
}

/** Number of routes in each route table that every zone has: the default route and the S3 endpoint. */
const OTHER_ROUTES = 2;

// https://docs.aws.amazon.com/general/latest/gr/ec2-service.html, …/vpc-service.html
const QUOTAS = {
  vpcs: { ServiceCode: 'vpc', QuotaCode: 'L-F678F1CE', what: 'VPCs' },
  addresses: { ServiceCode: 'ec2', QuotaCode: 'L-0263D0A3', what: 'Elastic IP addresses' },
  routes: { ServiceCode: 'vpc', QuotaCode: 'L-93826ACB', what: 'routes in a route table' },
  gp3: { ServiceCode: 'ebs', QuotaCode: 'L-7A658B76', what: 'TiB of gp3 volumes' },
  io2: { ServiceCode: 'ebs', QuotaCode: 'L-09BD8365', what: 'TiB of io2 volumes' },
} as const satisfies Record<string, QuotaName & { readonly what: string }>;

/** The quotas that the table leaves out are EC2's vCPU quotas. */
export const quotaNameOf = (QuotaCode: string): QuotaName => ({
  ServiceCode: Object.values(QUOTAS).find((quota) => quota.QuotaCode === QuotaCode)?.ServiceCode ?? 'ec2',
  QuotaCode,
});

const UNREADABLE = [
  'AccessDeniedException',
  'ServiceException',
  'TooManyRequestsException',
  'NoSuchResourceException',
];

/** Lists the quotas that would be exceeded. @throws {Error} if the quotas cannot be read */
export const quotaIssues = async (aws: Aws, place: Place, needs: QuotaNeeds): Promise<InputIssue[]> =>
  issuesOf(await quotaUses(aws, place, needs));

const issuesOf = (uses: readonly QuotaUsage[]): InputIssue[] =>
  uses
    .filter(({ used, needed, most }) => used + needed > most)
    .map(({ what, quotaCode, used, needed, most }) => ({
      path: `quota of ${what}`,
      value: most,
      expected: `a quota of at least ${used + needed}, because ${used} are already in use: request an increase in Service Quotas (${quotaCode}), or remove what is no longer needed`,
    }));

export async function quotaUses(aws: Aws, place: Place, needs: QuotaNeeds): Promise<QuotaUsage[]> {
  const { DescribeAddressesCommand, paginateDescribeVpcs } = loadEc2Sdk();
  const vpcs = collectPages(paginateDescribeVpcs({ client: aws.ec2 }, {}), ({ Vpcs }) => Vpcs);
  const [{ length: vpcCount }, { Addresses = [] }, vCpus, gp3, io2] = await Promise.all([
    vpcs,
    aws.ec2.send(new DescribeAddressesCommand({})),
    vCpuQuotaUses(aws.ec2, needs, (QuotaCode) =>
      getServiceQuota(aws, place, { ServiceCode: 'ec2', QuotaCode }),
    ),
    countStorageTib(aws, 'gp3', needs),
    countStorageTib(aws, 'io2', needs),
  ]);
  // Addresses that AWS manages, such as a load balancer's, do not count against the quota.
  const ownAddresses = Addresses.filter(({ ServiceManaged }) => ServiceManaged === undefined);
  const counted = {
    vpcs: { used: vpcCount, needed: needs.vpcs },
    addresses: { used: ownAddresses.length, needed: needs.addresses },
    gp3,
    io2,
    routes: { used: OTHER_ROUTES + (needs.routes?.there ?? 0), needed: needs.routes?.more ?? 0 },
  };
  const usesOf = (...names: (keyof typeof QUOTAS)[]): Promise<QuotaUsage[]> =>
    Promise.all(
      names
        .filter((name) => counted[name].needed > 0)
        .map(async (name) => {
          const { what, ServiceCode, QuotaCode } = QUOTAS[name];
          const most = await getServiceQuota(aws, place, { ServiceCode, QuotaCode });
          return { what, quotaCode: QuotaCode, ...counted[name], most };
        }),
    );
  const [first, last] = await Promise.all([usesOf('vpcs', 'addresses'), usesOf('routes', 'gp3', 'io2')]);
  return [...first, ...vCpus, ...last];
}

/**
 * Checks that the needed resources fit the account's quotas, and returns the usage. The check is skipped if Service
 * Quotas denies access, throttles, is down or lacks a quota in the region; EC2 still enforces the quotas.
 *
 * @throws {InvalidInput} listing the quotas that would be exceeded
 */
export async function assertWithinQuotas(
  aws: Aws,
  place: Place,
  what: string,
  needs: QuotaNeeds,
): Promise<QuotaUsage[]> {
  const uses = await quotaUses(aws, place, needs).catch((error: unknown) => {
    if (UNREADABLE.includes((error as Error).name)) return [];
    throw error;
  });
  const issues = issuesOf(uses);
  if (issues.length > 0) throw new InvalidInput(what, issues);
  return uses;
}

/** Formats usage including the planned resources, e.g. `VPCs 3 of 5, …`. */
export const formatQuotaUsage = (uses: readonly QuotaUsage[]): string =>
  uses.map(({ what, used, needed, most }) => `${what} ${used + needed} of ${most}`).join(', ');

/** In whole TiB, like the quota. Only the total is rounded up. */
async function countStorageTib(
  { ec2: client }: Aws,
  type: VolumeType,
  { storageGib, leaving = [] }: QuotaNeeds,
) {
  if (!storageGib?.[type]) return { used: 0, needed: 0 };
  const volumes = await collectPages(
    loadEc2Sdk().paginateDescribeVolumes({ client }, {}),
    ({ Volumes }) => Volumes,
  );
  const usedGib = volumes
    .filter((volume) => volume.VolumeType === type)
    .filter(
      ({ Attachments: [to] = [] }) => !(to?.DeleteOnTermination && leaving.includes(to.InstanceId ?? '')),
    )
    .reduce((sum, { Size = 0 }) => sum + Size, 0);
  const used = Math.floor(usedGib / 1024);
  return { used, needed: Math.ceil((usedGib + storageGib[type]) / 1024) - used };
}
