import { blockOf, isDeploymentNumber } from '../../discovery/deployment-pods.ts';

/** Instances with successive numbers. */
interface Instances {
  readonly first: number;
  readonly count: number;
}

/** Formats a range of a service's instances, such as `web@3…7` or `web@3`. A Deployment's pods are only counted. */
export function formatServiceInstanceRange(service: string, { first, count }: Instances): string {
  if (count === 0) return `no instance of ${service}`;
  if (isDeploymentNumber(first) && blockOf(first) === first)
    return `${count} pod${count > 1 ? 's' : ''} of ${service}`;
  return `${service}@${first}${count > 1 ? `…${first + count - 1}` : ''}`;
}

export const instanceNumbers = ({ first, count }: Instances): number[] =>
  Array.from({ length: count }, (_, at) => first + at);

/** The current status of an instance. */
export interface InstanceState {
  /** The instance number. */
  readonly instance: number;
  readonly generation: number;
  /** The node's name; empty until the pod is scheduled. */
  readonly node: string;
  /** The pod's IP address; empty until it has one. */
  readonly address: string;
  /** True if the instance's containers are running and pass their probes. */
  readonly healthy: boolean;
  /** True if the instance is in the routing table, so that it receives traffic. */
  readonly routed: boolean;
  readonly restarts: number;
  /** Why the instance is not healthy. */
  readonly because?: string;
}
