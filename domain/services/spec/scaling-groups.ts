/** What the placement of services must know about pools that scale. */
import { repelsPods, taintText, type Taint } from '../../machines/taints.ts';
import { isScratchPath } from '../../zone/spec/host-paths.ts';
import type { WorkerPool } from '../../zone/spec/machine-fields.ts';
import { poolBounds, poolScales } from '../../zone/spec/pool-size.ts';
import { parseMountTarget } from './attributes.ts';
import { withDockerOptionsAsAttributes } from './docker-options.ts';
import { ALL_WORKERS_GROUP } from './placement.ts';
import type { ServiceSpec } from './service.ts';

/** A scheduling group with a pool that scales. */
export interface ScalingGroup {
  readonly maxNodes: number;
  /** The taints of its pools. */
  readonly tolerations: Taint[];
}

/** Returns `undefined` if no pool of the group scales. */
export function scalingGroupOf(
  pools: readonly WorkerPool[] = [],
  group: string = ALL_WORKERS_GROUP,
): ScalingGroup | undefined {
  const own = pools.filter(
    ({ pods = true, groups, taints = [] }) =>
      pods && (group === ALL_WORKERS_GROUP ? !taints.some(repelsPods) : groups.includes(group)),
  );
  if (!own.some(poolScales)) return undefined;
  const taints = new Map(own.flatMap((pool) => pool.taints ?? []).map((taint) => [taintText(taint), taint]));
  return {
    maxNodes: own.reduce((sum, pool) => sum + poolBounds(pool).max, 0),
    tolerations: [...taints.keys()].toSorted().map((text) => taints.get(text)!),
  };
}

/** Says why a service runs only on nodes that its plan names, even if its group scales. */
export function whyServiceNeedsNamedNodes(spec: ServiceSpec): string | undefined {
  if (spec.num_instances === 'all') return 'has "num_instances: all"';
  if (spec.from) return undefined;
  // Such a service finds its peers in the list of its nodes.
  if (spec.service_credentials.some(({ coordination }) => coordination)) return 'uses "coordination"';
  const writes = withDockerOptionsAsAttributes(spec)
    .containers.flatMap(({ volumes }) => Object.entries(volumes))
    .some(([path, target]) => !parseMountTarget(target).readOnly && !isScratchPath(path));
  return writes ? 'keeps data on its nodes' : undefined;
}
