import type { ClusterSnapshot } from './cluster.ts';

/** The scheduler's longest backoff. After this time it has tried each pending pod on a node that has gained room. */
export const SCHEDULING_MS = 10_000;

/**
 * Returns a function that compares each snapshot with the one before, and marks the nodes that pods have just left.
 * Where Jobs end all the time, such room would otherwise look like the scheduler's refusal of the pods that wait.
 */
export function createNewRoomMarker(): (snapshot: ClusterSnapshot, now: number) => ClusterSnapshot {
  let known = new Map<string, { readonly pods: ReadonlySet<string>; readonly freedAt: number }>();
  return (snapshot, now) => {
    known = new Map(
      snapshot.nodes.map(({ instanceId, pods: current }) => {
        const pods = new Set(current.map(({ uid }) => uid));
        const { pods: before = [], freedAt = -Infinity } = known.get(instanceId) ?? {};
        return [instanceId, { pods, freedAt: [...before].every((uid) => pods.has(uid)) ? freedAt : now }];
      }),
    );
    const nodes = snapshot.nodes.map((node) => ({
      ...node,
      hasNewRoom: now < known.get(node.instanceId)!.freedAt + SCHEDULING_MS,
    }));
    return { ...snapshot, nodes };
  };
}
