/** Checks whether Temporal workers are polling the task queues that an operation waits on. */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import { currentWorkerVersion, versionsInUse, type WorkerVersion } from './deployments.ts';
import { ClientError } from './errors.ts';
import { pendingActivitiesOf } from './pending-work.ts';

/** Temporal's `TaskQueueType`. */
export const TASK_QUEUE_TYPES = { workflows: 1, activities: 2 } as const;
/** Temporal's `VERSIONING_BEHAVIOR_PINNED`. */
const PINNED = 1;
/** A worker counts as polling if it was seen this recently. A long poll lasts a minute, and only its start is recorded. */
const RECENT_MS = 75_000;

/** True if a worker (of this version, if given) has polled the task queue within the last minute. */
export async function isTaskQueuePolled(
  client: Client,
  queue: string,
  tasks: keyof typeof TASK_QUEUE_TYPES,
  version?: string,
): Promise<boolean> {
  return (await listRecentPollers(client, queue, tasks)).some(
    ({ deploymentOptions }) => version === undefined || deploymentOptions?.buildId === version,
  );
}

/** Lists the workers that have polled the task queue within the last minute. */
export async function listRecentPollers(client: Client, queue: string, tasks: keyof typeof TASK_QUEUE_TYPES) {
  const { pollers } = await client.workflowService.describeTaskQueue({
    namespace: client.options.namespace,
    taskQueue: { name: queue },
    taskQueueType: TASK_QUEUE_TYPES[tasks],
  });
  const recent = Date.now() - RECENT_MS;
  return (pollers ?? []).filter(({ lastAccessTime }) => Number(lastAccessTime?.seconds ?? 0) * 1000 > recent);
}

/** Temporal's state for a task that no worker has started yet. */
const SCHEDULED = 1;
/** Time within which a live worker starts a task. Checked because Temporal lists a killed worker as a poller for a while. */
export const TASK_PICKUP_MS = 3_000;

type Described = Pick<WorkflowExecutionDescription, 'taskQueue' | 'raw'>;
type Time = { readonly seconds?: unknown } | null | undefined;
const msOf = (time: Time): number => Number(time?.seconds ?? Infinity) * 1_000;

/** Lists the task queues in which a task of this workflow has waited longer than `sinceMs` without being started. */
export function queuesWithWaitingTasks({ taskQueue, raw }: Described, sinceMs = TASK_PICKUP_MS): string[] {
  const before = Date.now() - sinceMs;
  const { pendingWorkflowTask: own } = raw;
  const waits = (state: unknown, time: Time) => Number(state) === SCHEDULED && msOf(time) < before;
  return [
    ...(waits(own?.state, own?.scheduledTime) ? [taskQueue] : []),
    ...pendingActivitiesOf({ raw }).flatMap(({ state, scheduledTime, activityOptions }) =>
      waits(state, scheduledTime) ? [activityOptions?.taskQueue?.name ?? taskQueue] : [],
    ),
  ];
}

/** The error for a task that was not started within `TASK_PICKUP_MS`. Temporal cannot tell a busy worker from a killed one. */
export const noPollerError = (queue: string): ClientError =>
  new ClientError('failed', `No Temporal worker is polling task queue "${queue}"`, {
    expectation:
      'a running Temporal worker for this task queue; if the worker is only overloaded, try again; in the sandbox, "zonewright sandbox up" restarts stopped workers',
  });

/** The worker version that a workflow is pinned to; undefined if it upgrades automatically. */
export const pinnedVersionOf = ({
  workflowExecutionInfo,
}: WorkflowExecutionDescription['raw']): string | undefined => {
  const { behavior, deploymentVersion, versioningOverride } = workflowExecutionInfo?.versioningInfo ?? {};
  // A run that was moved names its old version in `deploymentVersion` until its next workflow task.
  const movedTo = versioningOverride?.pinned?.version?.buildId;
  if (movedTo) return movedTo;
  return Number(behavior) === PINNED ? (deploymentVersion?.buildId ?? undefined) : undefined;
};

/** False if the operation is pinned to a worker version that has no workers, in which case a query would only time out. */
export async function canOperationBeQueried(client: Client, { taskQueue, raw }: Described): Promise<boolean> {
  const version = pinnedVersionOf(raw);
  return version === undefined || isTaskQueuePolled(client, taskQueue, 'workflows', version);
}

/** Lists the versions that need workers but have none: the current version, and those with open operations. */
export async function versionsWithoutWorkers(client: Client, queue: string): Promise<WorkerVersion[]> {
  const needed = await versionsInUse(client);
  const polled = await Promise.all(
    needed.map(({ version }) => isTaskQueuePolled(client, queue, 'workflows', version)),
  );
  return needed.filter((_, at) => !polled[at]);
}

/** Explains the effect of a version having no worker, and how to fix it. */
export const missingWorkerAdvice = ({ version, state }: WorkerVersion): string =>
  state === 'current'
    ? `new operations cannot start; start a Temporal worker of version ${version}, or choose another with "zonewright workers promote"`
    : `its open operations cannot continue; the current version takes over those of its own release within two minutes; for any other, start a Temporal worker of version ${version} until it has drained, or run "zonewright op abort ID --terminate"`;

/** Lists the workflow and activity task queues that an open operation waits on and that no worker polls. */
export async function unpolledQueues(client: Client, described: Described): Promise<string[]> {
  const { taskQueue, raw } = described;
  const untaken = queuesWithWaitingTasks(described);
  // An operation that has not had its first task is not pinned yet: it waits for the current version.
  const version =
    pinnedVersionOf(raw) ?? (untaken.includes(taskQueue) ? await currentWorkerVersion(client) : undefined);
  const isServed = await isTaskQueuePolled(client, taskQueue, 'workflows', version);
  const own = version === undefined ? taskQueue : `${taskQueue} (version ${version})`;
  return [...new Set([...(isServed ? [] : [own]), ...(await unpolledActivityQueues(client, described))])];
}

/** Lists the task queues of an operation's pending activities that no worker polls. */
export async function unpolledActivityQueues(client: Client, described: Described): Promise<string[]> {
  const names = pendingActivitiesOf(described).flatMap(
    ({ activityOptions }) => activityOptions?.taskQueue?.name || [],
  );
  const queues = [...new Set(names)];
  const untaken = queuesWithWaitingTasks(described);
  const polled = await Promise.all(queues.map((queue) => isTaskQueuePolled(client, queue, 'activities')));
  return queues.filter((queue, at) => !polled[at] || untaken.includes(queue));
}
