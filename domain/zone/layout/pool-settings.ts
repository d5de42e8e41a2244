import type { PoolSettings } from '../../resources/instance-pool-settings.ts';
import type { WorkerPool } from '../spec/machine-fields.ts';
import { taintText } from '../../machines/taints.ts';
import { zoneDomain, type ZoneSpec } from '../spec/spec.ts';

/** A pool's settings in one form, so that writing the same thing in another way replaces no node. */
export function poolSettingsOf(spec: ZoneSpec, pool: WorkerPool): PoolSettings {
  const { instanceType, spot, taints = [], securityGroups = [] } = pool;
  const { instanceTypes = [], onDemandFallback = true } = typeof spot === 'object' ? spot : {};
  const types = [...new Set([instanceType, ...instanceTypes, ...(pool.instanceTypes ?? [])])];
  return {
    ...(spot && { spot: { instanceTypes: types, onDemandFallback } }),
    ...(!spot && types.length > 1 && { otherTypes: types.slice(1) }),
    ...(taints.length > 0 && {
      taints: taints
        .map(({ key, value, effect }) => ({ key, ...(value && { value }), effect }))
        .toSorted((a, b) => (taintText(a) < taintText(b) ? -1 : 1)),
    }),
    ...(securityGroups.length > 0 && {
      securityGroupNames: securityGroups.map((name) => poolSecurityGroupName(spec, name)).toSorted(),
    }),
  };
}

/** The name in EC2 of a group in `network.securityGroups`. */
export const poolSecurityGroupName = (spec: ZoneSpec, name: string): string =>
  `${zoneDomain(spec)}-pool-${name}`;
