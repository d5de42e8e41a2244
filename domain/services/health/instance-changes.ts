/** Decides whether instances stayed healthy between two checks and, if not, whether the release is at fault. */
import type { InstanceState } from '../state/instances.ts';
import { isDeploymentNumber } from '../../discovery/deployment-pods.ts';

/** Adds the command that shows an instance's logs to the first line of a message, which is the one that questions quote. */
export function instanceFailureText(
  { zone, service }: { readonly zone: string; readonly service: string },
  { instance, restarts }: Pick<InstanceState, 'instance' | 'restarts'>,
  because: string,
): string {
  const [first, ...rest] = because.split('\n');
  const logs = `zonewright service logs ${zone} ${service} --instance ${instance}${restarts > 0 ? ' --previous' : ''}`;
  return [`${service}@${instance} did not stay healthy: ${first}. Logs: "${logs}"`, ...rest].join('\n');
}

export interface InstanceChanges {
  /** An instance that restarted or became unhealthy where it ran. */
  readonly failed?: InstanceState & { readonly because: string };
  /** True if an instance moved, or is missing or not routed. That is not the release's fault. */
  readonly isDisturbed: boolean;
}

/** A pod that is evicted, or whose node reboots, comes back at another address. */
export function compareInstances(
  before: readonly InstanceState[],
  now: readonly InstanceState[],
): InstanceChanges {
  const placeOf = ({ instance, node, address }: InstanceState): string => `${instance} ${node} ${address}`;
  const earlier = new Map(before.map((one) => [placeOf(one), one]));
  const failed = now.find((one) => {
    const last = earlier.get(placeOf(one));
    return last !== undefined && (one.restarts > last.restarts || (last.healthy && !one.healthy));
  });
  // An autoscaler adds and removes the pods of a Deployment, so its pods count as disturbed only if no pod serves.
  const isNumbered = ({ instance }: InstanceState): boolean => !isDeploymentNumber(instance);
  const numbered = now.filter(isNumbered);
  const serves = ({ routed, healthy }: InstanceState): boolean => routed && healthy;
  return {
    ...(failed && { failed: { ...failed, because: failed.because ?? 'it restarted' } }),
    isDisturbed:
      numbered.length !== before.filter(isNumbered).length ||
      numbered.some((one) => !serves(one) || !earlier.get(placeOf(one))?.healthy) ||
      (now.length > 0 && !now.some(serves)),
  };
}
