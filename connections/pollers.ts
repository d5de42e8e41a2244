/** Whether anybody works on what an operation waits for. */
import type { Client, WorkflowExecutionDescription } from '@temporalio/client';
import { workerVersions, type WorkerVersion } from './deployments.ts';
import { ClientError, EXIT } from './errors.ts';

/** Of Temporal's API: workflow tasks, activity tasks. */
export const TASKS = { workflows: 1, activities: 2 } as const;
/** Of its versioning behaviours. */
const PINNED = 1;
/** A poll lasts a minute, and the server notes when it began. */
const RECENT_MS = 75_000;

/** True when a worker (of this version, where one is given) has asked the queue for tasks within the last minute. */
export async function isPolled(
  client: Client,
  queue: string,
  tasks: keyof typeof TASKS,
  version?: string,
): Promise<boolean> {
  const { pollers } = await client.workflowService.describeTaskQueue({
    namespace: client.options.namespace,
    taskQueue: { name: queue },
    taskQueueType: TASKS[tasks],
  });
  const recent = Date.now() - RECENT_MS;
  return (pollers ?? []).some(
    ({ lastAccessTime, deploymentOptions }) =>
      Number(lastAccessTime?.seconds ?? 0) * 1000 > recent &&
      (version === undefined || deploymentOptions?.buildId === version),
  );
}

/** Of Temporal's API: a task that no worker has taken up yet. */
const SCHEDULED = 1;
/** Whoever polls a queue takes up what comes there within moments; one that was killed still counts as a poller. */
export const TAKEN_UP_MS = 3_000;

type Described = Pick<WorkflowExecutionDescription, 'taskQueue' | 'raw'>;
type Time = { readonly seconds?: unknown } | null | undefined;
const msOf = (time: Time): number => Number(time?.seconds ?? Infinity) * 1_000;

/** Queues in which something of a workflow has waited for so long and no worker has taken it up. */
export function untakenQueues({ taskQueue, raw }: Described, sinceMs = TAKEN_UP_MS): string[] {
  const before = Date.now() - sinceMs;
  const { pendingWorkflowTask: own, pendingActivities } = raw;
  const waits = (state: unknown, time: Time) => Number(state) === SCHEDULED && msOf(time) < before;
  return [
    ...(waits(own?.state, own?.scheduledTime) ? [taskQueue] : []),
    ...(pendingActivities ?? []).flatMap(({ state, scheduledTime, activityOptions }) =>
      waits(state, scheduledTime) ? [activityOptions?.taskQueue?.name ?? taskQueue] : [],
    ),
  ];
}

/** What is asked of workers that are not there. */
export const nobodyPolls = (queue: string): ClientError =>
  new ClientError(EXIT.failed, `No worker takes up what waits in "${queue}"`, {
    expectation: 'a worker of it; in the sandbox "zonewright sandbox up" starts what has died',
  });

/** The version of workers that an operation ends on; none where it goes on with each release. */
const versionOf = ({ workflowExecutionInfo }: WorkflowExecutionDescription['raw']): string | undefined => {
  const { behavior, deploymentVersion } = workflowExecutionInfo?.versioningInfo ?? {};
  return Number(behavior) === PINNED ? (deploymentVersion?.buildId ?? undefined) : undefined;
};

/** False if an operation is pinned to a version whose workers are gone. A query would wait for its whole time-out. */
export async function canBeQueried(client: Client, { taskQueue, raw }: Described): Promise<boolean> {
  const version = versionOf(raw);
  return version === undefined || isPolled(client, taskQueue, 'workflows', version);
}

/** Versions that need workers and have none: the current one, and those with open operations. */
export async function unservedVersions(client: Client, queue: string): Promise<WorkerVersion[]> {
  const { versions } = await workerVersions(client);
  const needed = versions.filter(({ state }) => state === 'current' || state === 'draining');
  const polled = await Promise.all(
    needed.map(({ version }) => isPolled(client, queue, 'workflows', version)),
  );
  return needed.filter((_, at) => !polled[at]);
}

/** What it means that a version has no worker, and what to do about it. */
export const unservedAdvice = ({ version, state }: WorkerVersion): string =>
  state === 'current'
    ? `new operations cannot start; start a worker of version ${version}, or choose another with "zonewright workers promote"`
    : `its open operations cannot continue; start a worker of version ${version} until it has drained`;

async function currentVersion(client: Client): Promise<string | undefined> {
  return (await workerVersions(client)).versions.find(({ state }) => state === 'current')?.version;
}

/** Queues that an open operation waits for and that no worker polls: its own, and those of its activities. */
export async function unpolledQueues(client: Client, described: Described): Promise<string[]> {
  const { taskQueue, raw } = described;
  const activities = (raw.pendingActivities ?? []).flatMap(({ activityOptions }) => {
    const name = activityOptions?.taskQueue?.name;
    return name ? [name] : [];
  });
  const untaken = untakenQueues(described);
  // An operation that has not had its first task is not pinned yet: it waits for the current version.
  const version = versionOf(raw) ?? (untaken.includes(taskQueue) ? await currentVersion(client) : undefined);
  const isServed = await isPolled(client, taskQueue, 'workflows', version);
  const own = version === undefined ? taskQueue : `${taskQueue} (version ${version})`;
  const others = [...new Set(activities)];
  const polled = await Promise.all(others.map((queue) => isPolled(client, queue, 'activities')));
  const isSilent = (queue: string, at: number) => !polled[at] || untaken.includes(queue);
  return [...new Set([...(isServed ? [] : [own]), ...others.filter(isSilent)])];
}
