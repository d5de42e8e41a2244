/** Counts the vCPUs that running and planned instances take of each of EC2's quotas. */
import type { Instance } from '@aws-sdk/client-ec2';
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { collectPages } from '../../connections/pagination.ts';
import { QUOTA_FAMILIES, quotaFamilyOf, type QuotaFamily } from '../../domain/machines/quota-families.ts';

export interface VCpuNeeds {
  /** One entry per on-demand machine that will run concurrently. */
  readonly instanceTypes: readonly string[];
  /** The same for spot instances, which have their own quota. */
  readonly spotTypes?: readonly string[];
  /** True if all of the spot instances may be launched on demand instead. */
  readonly fallsBack?: boolean;
  /** The ids of instances that will be gone, and whose vCPUs and root volumes therefore do not count. */
  readonly leaving?: readonly string[];
}

/** The account's usage of one quota. */
export interface QuotaUsage {
  /** What the quota limits, e.g. `VPCs`. */
  readonly what: string;
  readonly quotaCode: string;
  readonly used: number;
  readonly needed: number;
  readonly most: number;
}

type Ec2 = AwsClients['ec2'];
type Market = 'on-demand' | 'spot';

interface Account {
  readonly running: readonly Instance[];
  readonly vCpusByType: ReadonlyMap<string, number>;
  readonly readQuota: (quotaCode: string) => Promise<number>;
}

/** Lists only the quotas of which the planned instances need a part. */
export async function vCpuQuotaUses(
  ec2: Ec2,
  needs: VCpuNeeds,
  readQuota: Account['readQuota'],
): Promise<QuotaUsage[]> {
  const { instanceTypes, spotTypes = [], leaving = [] } = needs;
  const planned = [...instanceTypes, ...spotTypes];
  const families = QUOTA_FAMILIES.filter((family) => typesIn(family, planned).length > 0);
  if (families.length === 0) return [];
  const running = (await listRunning(ec2))
    .filter((instance) => families.some((family) => quotaFamilyOf(typeOf(instance)) === family))
    .filter(({ InstanceId = '' }) => !leaving.includes(InstanceId));
  const vCpusByType = await readVCpus(ec2, [...planned, ...running.map(typeOf)]);
  const account = { running, vCpusByType, readQuota };
  return (await Promise.all(families.map((family) => usesOfFamily(account, family, needs)))).flat();
}

/** Spot instances that exceed their quota count as on-demand instances, if they would be launched as such. */
async function usesOfFamily(account: Account, family: QuotaFamily, needs: VCpuNeeds): Promise<QuotaUsage[]> {
  const spotTypes = typesIn(family, needs.spotTypes ?? []);
  let spot = await usageOf(account, family, 'spot', spotTypes);
  const onDemandTypes = typesIn(family, needs.instanceTypes);
  if (spot && needs.fallsBack) {
    let needed = 0;
    for (const type of spotTypes) {
      const vCpus = countVCpus(account, [type]);
      if (spot.used + needed + vCpus <= spot.most) needed += vCpus;
      else onDemandTypes.push(type);
    }
    spot = needed > 0 ? { ...spot, needed } : undefined;
  }
  const onDemand = await usageOf(account, family, 'on-demand', onDemandTypes);
  return [onDemand, spot].filter((usage) => usage !== undefined);
}

async function usageOf(
  account: Account,
  family: QuotaFamily,
  market: Market,
  types: readonly string[],
): Promise<QuotaUsage | undefined> {
  const quotaCode = market === 'spot' ? family.spot : family.onDemand;
  const needed = countVCpus(account, types);
  if (quotaCode === undefined || needed === 0) return undefined;
  // Instances of a Capacity Block have a third lifecycle, and count against neither quota.
  const running = account.running.filter(
    ({ InstanceLifecycle }) => (InstanceLifecycle ?? 'on-demand') === market,
  );
  return {
    what: `vCPUs of ${family.name} ${market} instances`,
    quotaCode,
    used: countVCpus(account, typesIn(family, running.map(typeOf))),
    needed,
    most: await account.readQuota(quotaCode),
  };
}

const typeOf = ({ InstanceType }: Instance): string => InstanceType ?? '';

const typesIn = (family: QuotaFamily, types: readonly string[]): string[] =>
  types.filter((type) => quotaFamilyOf(type) === family);

const countVCpus = ({ vCpusByType }: Account, types: readonly string[]): number =>
  types.reduce((total, type) => total + (vCpusByType.get(type) ?? 0), 0);

function listRunning(client: Ec2): Promise<Instance[]> {
  const Filters = [{ Name: 'instance-state-name', Values: ['pending', 'running'] }];
  return collectPages(loadEc2Sdk().paginateDescribeInstances({ client }, { Filters }), ({ Reservations }) =>
    Reservations?.flatMap(({ Instances = [] }) => Instances),
  );
}

async function readVCpus(client: Ec2, types: readonly string[]): Promise<Map<string, number>> {
  const Filters = [{ Name: 'instance-type', Values: [...new Set(types)] }];
  const known = await collectPages(
    loadEc2Sdk().paginateDescribeInstanceTypes({ client }, { Filters }),
    ({ InstanceTypes }) => InstanceTypes,
  );
  return new Map(known.map(({ InstanceType = '', VCpuInfo }) => [InstanceType, VCpuInfo?.DefaultVCpus ?? 0]));
}
