import { setTimeout as sleep } from 'node:timers/promises';
import { Context } from '@temporalio/activity';
import { assessDemand, type Demand, type DemandQuery } from '../../domain/autoscaling/decisions.ts';
import { createNewRoomMarker } from '../../domain/autoscaling/new-room.ts';
import { HOUR } from '../../domain/durations.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import type { KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { asActivity } from '../runtime/failures.ts';
import { listUnschedulablePods, readClusterSnapshot } from './snapshot.ts';

export interface DemandPollInput extends DemandQuery {
  /** The fingerprint of the demand that the caller last saw. */
  readonly known?: string | undefined;
  readonly limitMs: number;
}

const POLL_MS = 2_000;
/** The longest wait for a controller to create the rest of its pods, so that their nodes join as one batch. */
const BATCH_WINDOW_MS = 8_000;
const SNAPSHOT_INTERVAL_MS = 10_000;
/** In a large zone, reading all pods may take at most this share of the time. */
const SNAPSHOT_SHARE = 0.05;
/** Longer than the activity runs, so it never heartbeats: Temporal Cloud bills every heartbeat. */
const HEARTBEAT_MS = HOUR;

export const demandQueries = (access: KubernetesAccess, markNewRoom = createNewRoomMarker()) => ({
  /** Polls until the demand for nodes differs from `known`, or `limitMs` has passed. */
  'demand.watch': asActivity(
    'watch the demand for nodes',
    async ({ known, limitMs, ...query }: DemandPollInput): Promise<Demand> => {
      const signal = Context.current().cancellationSignal;
      const cluster = connectKubernetes(access, signal);
      const end = Date.now() + limitMs;
      for (let pending = '', nextAt = 0; ; await sleep(POLL_MS, undefined, { signal })) {
        const before = pending;
        pending = await settledPendingPods(cluster, before, signal);
        const began = Date.now();
        if (pending === before && began < nextAt) continue;
        const snapshot = markNewRoom(await readClusterSnapshot(cluster), Date.now());
        const demand = assessDemand(query, snapshot);
        const hasJustBegun = pending === '' && snapshot.pending.length > 0;
        if ((demand.fingerprint !== known && !hasJustBegun) || Date.now() >= end) return demand;
        nextAt = Math.min(end, began + Math.max(SNAPSHOT_INTERVAL_MS, (Date.now() - began) / SNAPSHOT_SHARE));
      }
    },
    HEARTBEAT_MS,
  ),
});

/** Returns the UIDs of the unschedulable pods, once they have stopped changing. */
async function settledPendingPods(
  cluster: KubernetesApis,
  known: string,
  signal: AbortSignal,
): Promise<string> {
  for (const end = Date.now() + BATCH_WINDOW_MS; ; await sleep(POLL_MS, undefined, { signal })) {
    const current = (await listUnschedulablePods(cluster, ({ metadata }) => metadata?.uid)).join();
    if (current === known || Date.now() >= end) return current;
    known = current;
  }
}
