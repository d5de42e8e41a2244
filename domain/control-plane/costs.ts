import { monthlyCosts, type Costs, type PriceList } from '../costs.ts';
import { CONTROL_PLANE_MACHINE } from './machine.ts';

/** The fixed monthly cost of `control-plane up`: its machine, and the account's KMS key and hosted zone. */
export function controlPlaneCosts(
  region: string,
  prices: PriceList,
  instanceType: string = CONTROL_PLANE_MACHINE.instanceType,
  publicDomain = true,
): Costs {
  const { rootVolumeGiB, dataVolumeGiB } = CONTROL_PLANE_MACHINE;
  const resources = [
    { kind: 'instance', plan: { instanceType, root: { volume: { sizeGib: rootVolumeGiB } } } },
    { kind: 'data-volume', plan: { volume: { sizeGib: dataVolumeGiB } } },
    { kind: 'elastic-ip', plan: {} },
    ...(publicDomain ? [{ kind: 'hosted-zone', plan: {} } as const] : []),
    { kind: 'kms-key', plan: {} },
  ] as const;
  return monthlyCosts(resources, region, prices);
}
