/** What the PoolWatch workflow shares with its activities and clients. */
import { TASK_QUEUES } from '../queues.ts';
import type { UnplacedPods } from './scale-up.ts';

export const POOL_WATCH_WORKFLOW_TYPE = 'PoolWatch';
export const poolWatchWorkflowId = (zone: string): string => `pool-watch-${zone}`;

/** A running watch is replaced, so that what has failed with the old pools is tried again. */
export const poolWatchStartOptions = (zone: string) => ({
  taskQueue: TASK_QUEUES.workflows,
  workflowId: poolWatchWorkflowId(zone),
  workflowIdConflictPolicy: 'TERMINATE_EXISTING' as const,
  staticSummary: `Scale the pools of ${zone} with demand`,
  args: [{ zone }],
});

/** True for the input of an operation that PoolWatch starts. */
export const isForAutoscaling = (input: object): boolean => 'scaleUp' in input || 'scaleDown' in input;

export const POOL_WATCH_MEMO = 'autoscaling';

/** The status that the pool watch publishes in its memo. */
export interface AutoscalingStatus {
  readonly zone: string;
  /** The pools that scale, by their index in the zone file. */
  readonly pools: readonly {
    readonly pool: number;
    readonly nodes: number;
    readonly min: number;
    readonly max: number;
  }[];
  /** The first ten workloads whose pending pods get no node. */
  readonly unplaced: readonly UnplacedPods[];
  /** What the watch waits for, and why underused nodes stay. */
  readonly notes: readonly string[];
  /** Why the watch cannot see the zone. */
  readonly error?: string | undefined;
  /** How many operations the watch has run since it started, by `<pool> <cause> <outcome>`. */
  readonly decisions: Readonly<Record<string, number>>;
}

const CAUSES: Readonly<Record<UnplacedPods['cause'], string>> = {
  'no-suitable-pool': 'no pool that scales suits its requests, selectors, tolerations and volumes',
  'at-maximum': 'the pools that suit it are at their maximum',
  'join-failed': 'the last join has failed',
  'nodes-did-not-help': 'a new node would not help',
};

export const unplacedPodsText = ({ workload, pods, cause, message }: UnplacedPods): string =>
  `${workload} has ${pods} pending ${pods === 1 ? 'pod' : 'pods'}, and gets no node because ${CAUSES[cause]}. The scheduler says: ${message}`;

export const autoscalingStatusLines = ({ unplaced, notes, error }: AutoscalingStatus): string[] => [
  ...(error === undefined ? [] : [error]),
  ...unplaced.map(unplacedPodsText),
  ...notes,
];
