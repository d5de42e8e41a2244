/** What the SpotWatch and SpotInterruption workflows share with their activities and clients. */
import { z } from 'zod';
import { MINUTE } from '../../durations.ts';
import { TASK_QUEUES } from '../../queues.ts';
import type { ZoneSpec } from '../spec/spec.ts';

/** How long before it reclaims a spot instance EC2 gives notice. */
export const SPOT_NOTICE_MS = 2 * MINUTE;

/** How many replacements join together. */
export const SPOT_BATCH_SIZE = 8;

/** A worker node of a spot pool. */
export interface SpotNode {
  readonly machine: string;
  readonly instanceId: string;
  /** If true, the replacement takes over the data volume, and so cannot start until this node is gone. */
  readonly hasDataVolume: boolean;
}

export const nodeToReplaceSchema = z.strictObject({
  machine: z.string(),
  instanceId: z.string(),
  /** The type that EC2 reclaims, unless it no longer lists the instance. */
  instanceType: z.string().optional(),
  /** Set if the instance was seen running with only its root volume, so that its pods can change availability zone. */
  hasNoVolumes: z.literal(true).optional(),
});
export type NodeToReplace = Readonly<z.output<typeof nodeToReplaceSchema>>;

export interface InterruptedNode extends SpotNode, NodeToReplace {
  /** When EC2 terminates the instance, or when it was found terminated, ISO 8601. */
  readonly terminatesAt: string;
}

export const hasSpotPool = ({ workers }: Pick<ZoneSpec, 'workers'>): boolean =>
  workers.some(({ spot }) => spot);

export const SPOT_WATCH_WORKFLOW_TYPE = 'SpotWatch';
export const spotWatchWorkflowId = (zone: string): string => `spot-watch-${zone}`;

/** A running watch is kept, because it knows which interruptions are being handled. */
export const spotWatchStartOptions = (zone: string) => ({
  taskQueue: TASK_QUEUES.workflows,
  workflowId: spotWatchWorkflowId(zone),
  workflowIdConflictPolicy: 'USE_EXISTING' as const,
  staticSummary: `Replace spot nodes of ${zone} that EC2 reclaims`,
  args: [{ zone }],
});
