/** Checks that planned resources fit into the account's service quotas. */
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { getServiceQuota, type QuotaName } from '../../connections/service-quotas.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { collectPages } from '../../connections/pagination.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { isRouteInFirstTable } from '../../domain/zone/steps/outside-steps.ts';

type Aws = Pick<AwsClients, 'ec2' | 'sts'>;
type Place = Pick<ZonewrightContext, 'aws'>;
type VolumeType = 'gp3' | 'io2';

export interface QuotaNeeds {
  readonly vpcs: number;
  readonly addresses: number;
  /** One entry per on-demand machine that will run concurrently. */
  readonly instanceTypes: readonly string[];
  /** The same for spot instances, which have their own quota. */
  readonly spotTypes?: readonly string[];
  /** True if all of the spot instances may be launched on demand instead. */
  readonly fallsBack?: boolean;
  /** Existing and additional routes in a route table: one for each worker node and each entry of `network.routes`. */
  readonly routes?: { readonly there: number; readonly more: number };
  /** The size of the new volumes of each type. Default: storage is not checked. */
  readonly storageGib?: Readonly<Record<VolumeType, number>>;
  /** The ids of instances that will be gone, and whose vCPUs and root volumes therefore do not count. */
  readonly leaving?: readonly string[];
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
  instanceTypes: instanceTypesIn(steps, false),
  spotTypes: instanceTypesIn(steps, true),
  fallsBack: steps.every(({ plan }) => (plan as PlanOf<'instance'>).spot?.onDemandFallback !== false),
});

const instanceTypesIn = (steps: readonly PlannedStep[], isSpot: boolean): string[] =>
  steps
    .flatMap(({ kind, plan }) => (kind === 'instance' ? [plan as PlanOf<'instance'>] : []))
    .filter(({ spot }) => (spot !== undefined) === isSpot)
    .map(({ instanceType }) => instanceType);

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

/** The standard instance families, which share one vCPU quota. Other families have their own quotas. */
const STANDARD = /^[acdhimrtz]\d/;

// https://docs.aws.amazon.com/general/latest/gr/ec2-service.html, …/vpc-service.html
const QUOTAS = {
  vpcs: { ServiceCode: 'vpc', QuotaCode: 'L-F678F1CE', what: 'VPCs' },
  addresses: { ServiceCode: 'ec2', QuotaCode: 'L-0263D0A3', what: 'Elastic IP addresses' },
  vCpus: { ServiceCode: 'ec2', QuotaCode: 'L-1216C47A', what: 'vCPUs of standard on-demand instances' },
  spotVCpus: { ServiceCode: 'ec2', QuotaCode: 'L-34B43A08', what: 'vCPUs of standard spot instances' },
  routes: { ServiceCode: 'vpc', QuotaCode: 'L-93826ACB', what: 'routes in a route table' },
  gp3: { ServiceCode: 'ebs', QuotaCode: 'L-7A658B76', what: 'TiB of gp3 volumes' },
  io2: { ServiceCode: 'ebs', QuotaCode: 'L-09BD8365', what: 'TiB of io2 volumes' },
} as const satisfies Record<string, QuotaName & { readonly what: string }>;

/** The account's usage of one quota. */
export interface QuotaUsage {
  /** What the quota limits, e.g. `VPCs`. */
  readonly what: string;
  readonly quotaCode: string;
  readonly used: number;
  readonly needed: number;
  readonly most: number;
}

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

/** Spot instances that exceed their quota count as on-demand instances, if they would be launched as such. */
async function quotaUses(aws: Aws, place: Place, needs: QuotaNeeds): Promise<QuotaUsage[]> {
  const uses = await readQuotaUses(aws, place, needs);
  const spot = uses.find(({ quotaCode }) => quotaCode === QUOTAS.spotVCpus.QuotaCode);
  if (!needs.fallsBack || spot === undefined || spot.used + spot.needed <= spot.most) return uses;
  const { instanceTypes, spotTypes = [] } = needs;
  const fitting = Math.floor((spotTypes.length * Math.max(0, spot.most - spot.used)) / spot.needed);
  return quotaUses(aws, place, {
    ...needs,
    instanceTypes: [...instanceTypes, ...spotTypes.slice(fitting)],
    spotTypes: spotTypes.slice(0, fitting),
  });
}

async function readQuotaUses(aws: Aws, place: Place, needs: QuotaNeeds): Promise<QuotaUsage[]> {
  const { DescribeAddressesCommand, paginateDescribeVpcs } = loadEc2Sdk();
  const vpcs = collectPages(paginateDescribeVpcs({ client: aws.ec2 }, {}), ({ Vpcs }) => Vpcs);
  const [{ length: vpcCount }, { Addresses = [] }, vCpus, spotVCpus, gp3, io2] = await Promise.all([
    vpcs,
    aws.ec2.send(new DescribeAddressesCommand({})),
    countVCpus(aws, needs.instanceTypes, needs),
    countVCpus(aws, needs.spotTypes ?? [], needs, 'spot'),
    countStorageTib(aws, 'gp3', needs),
    countStorageTib(aws, 'io2', needs),
  ]);
  // Addresses that AWS manages, such as a load balancer's, do not count against the quota.
  const ownAddresses = Addresses.filter(({ ServiceManaged }) => ServiceManaged === undefined);
  const counted = {
    vpcs: { used: vpcCount, needed: needs.vpcs },
    addresses: { used: ownAddresses.length, needed: needs.addresses },
    vCpus,
    spotVCpus,
    gp3,
    io2,
    routes: { used: OTHER_ROUTES + (needs.routes?.there ?? 0), needed: needs.routes?.more ?? 0 },
  };
  const names = ['vpcs', 'addresses', 'vCpus', 'spotVCpus', 'routes', 'gp3', 'io2'] as const;
  const uses = names
    .filter((name) => counted[name].needed > 0)
    .map(async (name): Promise<QuotaUsage> => {
      const { what, ServiceCode, QuotaCode } = QUOTAS[name];
      const most = await getServiceQuota(aws, place, { ServiceCode, QuotaCode });
      return { what, quotaCode: QuotaCode, ...counted[name], most };
    });
  return Promise.all(uses);
}

/**
 * Checks that the needed resources fit the account's quotas, and returns the usage. The check is skipped if Service
 * Quotas denies access, throttles or is down; EC2 still enforces the quotas.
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
    if (
      ['AccessDeniedException', 'ServiceException', 'TooManyRequestsException'].includes(
        (error as Error).name,
      )
    )
      return [];
    throw error;
  });
  const issues = issuesOf(uses);
  if (issues.length > 0) throw new InvalidInput(what, issues);
  return uses;
}

/** Formats usage including the planned resources, e.g. `VPCs 3 of 5, …`. */
export const formatQuotaUsage = (uses: readonly QuotaUsage[]): string =>
  uses.map(({ what, used, needed, most }) => `${what} ${used + needed} of ${most}`).join(', ');

async function countVCpus(
  { ec2: client }: Aws,
  wanted: readonly string[],
  { leaving = [] }: QuotaNeeds,
  lifecycle?: 'spot',
) {
  const { paginateDescribeInstances, paginateDescribeInstanceTypes } = loadEc2Sdk();
  const needed = wanted.filter((type) => STANDARD.test(type));
  if (needed.length === 0) return { used: 0, needed: 0 };
  const Filters = [{ Name: 'instance-state-name', Values: ['pending', 'running'] }];
  const reservations = paginateDescribeInstances({ client }, { Filters });
  const instances = await collectPages(reservations, ({ Reservations }) =>
    Reservations?.flatMap(({ Instances = [] }) => Instances),
  );
  const running = instances.flatMap(({ InstanceType = '', InstanceId = '', InstanceLifecycle }) =>
    InstanceLifecycle === lifecycle && STANDARD.test(InstanceType) && !leaving.includes(InstanceId)
      ? [InstanceType]
      : [],
  );
  const types = [{ Name: 'instance-type', Values: [...new Set<string>([...running, ...needed])] }];
  const known = await collectPages(
    paginateDescribeInstanceTypes({ client }, { Filters: types }),
    ({ InstanceTypes }) => InstanceTypes,
  );
  const vCpus = new Map<string, number>(
    known.map(({ InstanceType = '', VCpuInfo }) => [InstanceType, VCpuInfo?.DefaultVCpus ?? 0]),
  );
  const sum = (all: readonly string[]) => all.reduce((total, type) => total + (vCpus.get(type) ?? 0), 0);
  return { used: sum(running), needed: sum(needed) };
}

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
