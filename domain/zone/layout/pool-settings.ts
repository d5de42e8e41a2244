import type { PoolSettings } from '../../resources/instance-pool-settings.ts';
import type { WorkerPool } from '../spec/machine-fields.ts';

/** A pool's settings in one form, so that writing the same thing in another way replaces no node. */
export function poolSettingsOf({ instanceType, spot }: WorkerPool): PoolSettings {
  const { instanceTypes = [], onDemandFallback = true } = typeof spot === 'object' ? spot : {};
  return {
    ...(spot && {
      spot: { instanceTypes: [...new Set([instanceType, ...instanceTypes])], onDemandFallback },
    }),
  };
}
