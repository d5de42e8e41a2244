/**
 * What a move does in a Temporal namespace. Payloads pass as they are, so no payload key is needed. Workflows and schedules
 * on other task queues than zonewright's are left alone.
 */
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { status } from '@grpc/grpc-js';
import { isGrpcServiceError, type Client } from '@temporalio/client';
import protos from '@temporalio/proto';
import type { ZonewrightContext } from '../../../connections/contexts.ts';
import { listRecentPollers } from '../../../connections/pollers.ts';
import { connectTemporal } from '../../../connections/temporal.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import { OPEN_OPERATIONS_QUERY } from '../../../planning/runs/operations.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { dataFolder } from '../../serve/data-folder.ts';
import { embeddedTemporalProcess } from '../../serve/processes.ts';
import { SupervisedProcess } from '../../serve/supervised-process.ts';
import { programForDatabase } from '../../serve/temporal-program.ts';

export { setUpTemporalNamespace } from '../../setup/temporal.ts';

const { CreateScheduleRequest } = protos.temporal.api.workflowservice.v1;
type ScheduleRequest = ReturnType<typeof CreateScheduleRequest.decode>;

const TIMEOUT_MS = 5 * MINUTE;
/** Temporal lists a new workflow or schedule a moment after its start. */
const VISIBILITY_DELAY_MS = 5_000;
const RUNNING = `ExecutionStatus = 'Running' AND TaskQueue = '${TASK_QUEUES.workflows}'`;

export async function withNamespace<T>(
  context: ZonewrightContext,
  body: (client: Client) => Promise<T>,
): Promise<T> {
  const client = await connectTemporal(context).catch((error: Error) => {
    // The usual message gives advice about a context, which the user never sees.
    throw new Error(`cannot connect to ${context.temporal.address}: ${reasonOf(error.cause ?? error)}`);
  });
  return client
    .withDeadline(Date.now() + TIMEOUT_MS, () => body(client))
    .finally(() => client.connection.close());
}

/** Reads a namespace whose `serve` has stopped. An embedded Temporal is started for this, without workers and proxy. */
export async function withStoppedNamespace<T>(
  context: ZonewrightContext,
  log: (line: string) => void,
  body: (client: Client) => Promise<T>,
): Promise<T> {
  const obtain = (options: { readonly pinned: boolean }): Promise<string> =>
    obtainToolByName('temporal', options);
  const program =
    context.temporal.embedded && (await programForDatabase(dataFolder(context.name), obtain, log));
  const server = program ? new SupervisedProcess(embeddedTemporalProcess(context, program), log) : undefined;
  try {
    await server?.start();
    return await withNamespace(context, async (client) => {
      await sleep(VISIBILITY_DELAY_MS);
      return body(client);
    });
  } finally {
    await server?.stop();
  }
}

export async function namespaceIdOf({ workflowService, options: { namespace } }: Client): Promise<string> {
  return (await workflowService.describeNamespace({ namespace })).namespaceInfo?.id ?? '';
}

async function listWorkflowIds(
  { workflowService, options: { namespace } }: Client,
  query: string,
): Promise<string[]> {
  const ids: string[] = [];
  let nextPageToken: Uint8Array = new Uint8Array();
  do {
    const page = await workflowService.listWorkflowExecutions({ namespace, query, nextPageToken });
    ids.push(...page.executions.map(({ execution }) => execution?.workflowId ?? ''));
    ({ nextPageToken } = page);
  } while (nextPageToken.length > 0);
  return ids;
}

export const openOperations = (client: Client): Promise<string[]> =>
  listWorkflowIds(client, OPEN_OPERATIONS_QUERY);

const ignoring =
  (code: status) =>
  (error: unknown): undefined => {
    if (!isGrpcServiceError(error) || error.code !== code) throw error;
  };

async function describeSchedules({
  workflowService,
  options: { namespace },
}: Client): Promise<ScheduleRequest[]> {
  const found: ScheduleRequest[] = [];
  let nextPageToken: Uint8Array = new Uint8Array();
  do {
    const page = await workflowService.listSchedules({ namespace, nextPageToken });
    for (const entry of page.schedules) {
      const scheduleId = entry.scheduleId ?? '';
      const { schedule = null, memo = null } =
        (await workflowService
          .describeSchedule({ namespace, scheduleId })
          .catch(ignoring(status.NOT_FOUND))) ?? {};
      if (schedule?.action?.startWorkflow?.taskQueue?.name === TASK_QUEUES.workflows)
        found.push(CreateScheduleRequest.create({ scheduleId, schedule, memo }) as ScheduleRequest);
    }
    ({ nextPageToken } = page);
  } while (nextPageToken.length > 0);
  return found;
}

/** Returns each schedule as Temporal has it, which can differ from its copy in the zone store, in base64. */
export const exportSchedules = async (client: Client): Promise<string[]> =>
  (await describeSchedules(client)).map((request) =>
    Buffer.from(CreateScheduleRequest.encode(request).finish()).toString('base64'),
  );

/** Schedules that exist stay as they are. */
export async function importSchedules(
  { workflowService, options }: Client,
  schedules: readonly string[],
): Promise<void> {
  for (const text of schedules) {
    const request = CreateScheduleRequest.decode(Buffer.from(text, 'base64'));
    Object.assign(request, {
      namespace: options.namespace,
      identity: options.identity,
      requestId: crypto.randomUUID(),
    });
    await workflowService.createSchedule(request).catch(ignoring(status.ALREADY_EXISTS));
  }
}

/** Names what shows that another control plane uses the namespace, or has used it. */
export async function signsOfUse(client: Client): Promise<string[]> {
  const pollers = await listRecentPollers(client, TASK_QUEUES.workflows, 'workflows');
  // Temporal still lists this machine's workers after a move that went back.
  const others = pollers.filter(({ identity }) => !identity?.includes(`@${hostname()}`));
  return [
    ...others.map(({ identity }) => `worker "${identity}"`),
    ...(await describeSchedules(client)).map(({ scheduleId }) => `schedule "${scheduleId}"`),
    ...(await listWorkflowIds(client, RUNNING)).map((id) => `workflow "${id}"`),
  ];
}

/** Deletes the schedules, and terminates the watches and the lock managers. Histories stay. */
export async function clearNamespace(client: Client): Promise<void> {
  const {
    workflowService,
    options: { namespace },
  } = client;
  await sleep(VISIBILITY_DELAY_MS);
  for (const { scheduleId } of await describeSchedules(client))
    await workflowService.deleteSchedule({ namespace, scheduleId }).catch(ignoring(status.NOT_FOUND));
  const reason = 'the control plane has moved to another Temporal';
  for (const workflowId of await listWorkflowIds(client, RUNNING))
    await workflowService
      .terminateWorkflowExecution({ namespace, workflowExecution: { workflowId }, reason })
      .catch(ignoring(status.NOT_FOUND));
}
