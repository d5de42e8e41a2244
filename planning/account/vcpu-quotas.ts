/** Counts the vCPUs that running and planned instances take of each of EC2's quotas. */
import type { Instance } from '@aws-sdk/client-ec2';
import { loadEc2Sdk, type AwsClients } from '../../connections/aws.ts';
import { collectPages } from '../../connections/pagination.ts';
import { QUOTA_FAMILIES, quotaFamilyOf } from '../../domain/machines/quota-families.ts';
import {
  instanceTypesOf,
  marketsOf,
  type PoolSettings,
} from '../../domain/resources/instance-pool-settings.ts';

type PlannedInstance = PoolSettings & { readonly instanceType: string };

export interface VCpuNeeds {
  /** One entry per on-demand machine that will run concurrently. */
  readonly instanceTypes: readonly string[];
  /** Further machines, which can be spot instances or have other types to fall back on. */
  readonly instances?: readonly PlannedInstance[];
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

const VCPU_QUOTAS = QUOTA_FAMILIES.flatMap(({ name, onDemand, spot }) => [
  { quotaCode: onDemand, what: `vCPUs of ${name} on-demand instances` },
  ...(spot === undefined ? [] : [{ quotaCode: spot, what: `vCPUs of ${name} spot instances` }]),
]);

/** A way to launch an instance. It has no quota code if no known vCPU quota limits it. */
interface LaunchChoice {
  readonly type: string;
  readonly market: string;
  readonly quotaCode: string | undefined;
}

/**
 * Counts each planned instance against the first of its quotas that has room, in the order that a launch tries them. An
 * instance that fits nowhere counts against the quota that its launch would report. Lists only the quotas that are needed.
 */
export async function vCpuQuotaUses(
  ec2: Ec2,
  { instanceTypes, instances = [], leaving = [] }: VCpuNeeds,
  readQuota: (quotaCode: string) => Promise<number>,
): Promise<QuotaUsage[]> {
  // Instances with few choices go first, so that the others do not take their room.
  const planned = [...instanceTypes.map((instanceType) => ({ instanceType })), ...instances]
    .map(launchChoicesOf)
    .toSorted((a, b) => a.length - b.length);
  const quotaCodes = new Set(planned.flat().flatMap(({ quotaCode }) => quotaCode ?? []));
  if (quotaCodes.size === 0) return [];
  const running = (await listRunning(ec2))
    .filter(({ InstanceId = '' }) => !leaving.includes(InstanceId))
    .map(({ InstanceType = '', InstanceLifecycle }) =>
      choiceOf(InstanceType, InstanceLifecycle ?? 'on-demand'),
    )
    .filter(({ quotaCode = '' }) => quotaCodes.has(quotaCode));
  const vCpusByType = await readVCpus(
    ec2,
    [...planned.flat(), ...running].map(({ type }) => type),
  );
  const countVCpus = (choices: readonly LaunchChoice[], quotaCode: string): number =>
    choices
      .filter((choice) => choice.quotaCode === quotaCode)
      .reduce((total, { type }) => total + (vCpusByType.get(type) ?? 0), 0);
  const quotas: Omit<QuotaUsage, 'needed'>[] = [];
  for (const { what, quotaCode } of VCPU_QUOTAS.filter((quota) => quotaCodes.has(quota.quotaCode)))
    quotas.push({ what, quotaCode, used: countVCpus(running, quotaCode), most: await readQuota(quotaCode) });
  const chosen: LaunchChoice[] = [];
  const hasRoom = (choice: LaunchChoice): boolean => {
    const quota = quotas.find(({ quotaCode }) => quotaCode === choice.quotaCode);
    return !quota || quota.used + countVCpus([...chosen, choice], quota.quotaCode) <= quota.most;
  };
  for (const choices of planned) chosen.push(choices.find(hasRoom) ?? firstInLastMarket(choices));
  return quotas
    .map((quota) => ({ ...quota, needed: countVCpus(chosen, quota.quotaCode) }))
    .filter(({ needed }) => needed > 0);
}

/** If all of a pool's types share their quotas, the pool must have room for the type that it prefers. */
function launchChoicesOf(instance: PlannedInstance): LaunchChoice[] {
  const all = instanceTypesOf(instance);
  const types = new Set(all.map(quotaFamilyOf)).size === 1 ? [instance.instanceType] : all;
  return marketsOf(instance).flatMap((market) => types.map((type) => choiceOf(type, market)));
}

/** Instances of a Capacity Block have a third market, and count against neither quota. */
function choiceOf(type: string, market: string): LaunchChoice {
  const family = quotaFamilyOf(type);
  return { type, market, quotaCode: { 'on-demand': family?.onDemand, spot: family?.spot }[market] };
}

const firstInLastMarket = (choices: readonly LaunchChoice[]): LaunchChoice =>
  choices.find(({ market }) => market === choices.at(-1)?.market)!;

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
