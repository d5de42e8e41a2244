/** Which watches a zone has, according to its zone file. */
import { POOL_WATCH_WORKFLOW_TYPE, poolWatchStartOptions } from '../../autoscaling/watch.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { hasSpotPool, spotWatchStartOptions, SPOT_WATCH_WORKFLOW_TYPE } from '../../zone/automation/spot.ts';
import { zoneWatchWorkflowId } from '../../zone/automation/watch.ts';
import type { Automation } from '../../zone/spec/settings-request.ts';
import { hasScalingPool } from '../../zone/spec/pool-size.ts';

type WatchSettings = Pick<ZoneSpec, 'selfReplace' | 'workers'>;

/** These need no settings and end by themselves, so an operation only has to start them. */
const POOL_WATCHES = [
  {
    name: 'spot watch',
    isWanted: hasSpotPool,
    activity: 'zone.spotWatched',
    type: SPOT_WATCH_WORKFLOW_TYPE,
    startOptions: spotWatchStartOptions,
  },
  {
    name: 'pool watch',
    isWanted: hasScalingPool,
    activity: 'zone.poolsWatched',
    type: POOL_WATCH_WORKFLOW_TYPE,
    startOptions: poolWatchStartOptions,
  },
] as const;

export const poolWatchesOf = (spec: WatchSettings): (typeof POOL_WATCHES)[number][] =>
  POOL_WATCHES.filter(({ isWanted }) => isWanted(spec));

export const watchesOf = (zone: string, spec: WatchSettings): { name: Automation; workflowId: string }[] => [
  ...(spec.selfReplace ? [{ name: 'watch' as const, workflowId: zoneWatchWorkflowId(zone) }] : []),
  ...poolWatchesOf(spec).map(({ name, startOptions }) => ({
    name,
    workflowId: startOptions(zone).workflowId,
  })),
];

/** Names the protections that a zone from `init` has, and this zone lacks. @param isWatched true after `zone watch`, too */
export function missingProtections({ selfReplace, director }: ZoneSpec, isWatched: boolean): string[] {
  return [
    ...(selfReplace || isWatched
      ? []
      : ['failed machines are not replaced; add "selfReplace: {}" to the zone file']),
    ...(director.count > 1 || director.etcdVolume
      ? []
      : [
          'etcd would be lost with the only director; add "etcdVolume: {}" or "count: 3" under "director" in the zone file',
        ]),
  ];
}
