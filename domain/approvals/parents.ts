/** Tells zonewright's own parent workflows from those of a team. */
import { OPERATION_TYPE_NAMES } from './scope.ts';
import { POOL_WATCH_WORKFLOW_TYPE } from '../autoscaling/watch.ts';
import { ZONE_WATCH_WORKFLOW_TYPE } from '../zone/automation/watch.ts';

export interface DescribeParentInput {
  readonly namespace: string;
  readonly workflowId: string;
  readonly runId: string;
  /** The workflow id of the child. */
  readonly child: string;
}

/** What Temporal has recorded about a parent. Unlike a memo, an input or a workflow id, a parent cannot claim these. */
export interface ParentRecord {
  /** True if the parent runs zonewright's code. */
  readonly isOwn: boolean;
  /** True if the child's parent close policy is `TERMINATE`, which is Temporal's default. */
  readonly terminatesChild: boolean;
}

const TYPES_THAT_START_OPERATIONS: readonly string[] = [
  ...OPERATION_TYPE_NAMES,
  ZONE_WATCH_WORKFLOW_TYPE,
  POOL_WATCH_WORKFLOW_TYPE,
  'SpotInterruption',
];

/** True if the parent runs zonewright's code. A team can give its workflow any type, but runs it on another task queue. */
export const isOwnParent = (
  parent: { readonly type: string; readonly taskQueue: string },
  child: { readonly taskQueue: string },
): boolean => parent.taskQueue === child.taskQueue && TYPES_THAT_START_OPERATIONS.includes(parent.type);
