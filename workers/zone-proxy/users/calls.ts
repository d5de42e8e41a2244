/** The Temporal API calls that the proxy allows a user: those that the CLI and the client library make. */
import { status } from '@grpc/grpc-js';
import protos from '@temporalio/proto';
import { Refusal } from './refusal.ts';
import {
  checkDeletion,
  checkQuery,
  checkRead,
  checkSignal,
  checkTermination,
  checkUpdate,
  hideForeignPlan,
} from './runs.ts';
import {
  checkExistingSchedule,
  checkNewSchedule,
  checkSchedulePatch,
  checkScheduleUpdate,
} from './schedules.ts';
import { checkStart } from './starts.ts';
import type { UserCall } from './user-call.ts';

const service = protos.temporal.api.workflowservice.v1;
const operator = protos.temporal.api.operatorservice.v1;

interface MessageType<Message> {
  decode(bytes: Uint8Array): Message;
  encode(message: NoInfer<Message>): { finish(): Uint8Array };
}

/** Returns the message to pass on. @throws {Refusal} */
type Filter = (bytes: Buffer, call: UserCall) => Promise<Buffer>;
type Check<Message> = (message: NoInfer<Message>, call: UserCall) => unknown;

/** Encodes the checked message again, so that the receiver gets no field that the check could not see. */
const filter =
  <Message>(type: MessageType<Message>, check?: Check<Message>): Filter =>
  async (bytes, call) => {
    const message = decode(type, bytes);
    await check?.(message, call);
    return Buffer.from(type.encode(message).finish());
  };

function decode<Message>(type: MessageType<Message>, bytes: Buffer): Message {
  try {
    return type.decode(bytes);
  } catch {
    throw new Refusal('the message is malformed', status.INVALID_ARGUMENT);
  }
}

const inNamespace = <Request extends { namespace?: string | null; identity?: string | null }>(
  type: MessageType<Request>,
  check?: Check<Request>,
): Filter =>
  filter(type, (request, call) => {
    if (request.namespace !== call.namespace)
      throw new Refusal(`the namespace is "${request.namespace}"; expected "${call.namespace}"`);
    // Histories then show the verified user.
    if ('identity' in request) Object.assign(request, { identity: call.rights.person });
    return check?.(request, call);
  });

function refuseConfined(_request: unknown, { rights }: UserCall): void {
  if (rights.isConfined) throw new Refusal(rights.denial('read schedules'));
}

export const READING_CALLS: Readonly<Record<string, Filter>> = {
  GetSystemInfo: filter(service.GetSystemInfoRequest),
  DescribeNamespace: inNamespace(service.DescribeNamespaceRequest, ({ id }) => {
    if (id) throw new Refusal('users cannot set "id"');
  }),
  ListSearchAttributes: inNamespace(operator.ListSearchAttributesRequest),
  DescribeTaskQueue: inNamespace(service.DescribeTaskQueueRequest),
  DescribeWorkerDeployment: inNamespace(service.DescribeWorkerDeploymentRequest),
  ListWorkflowExecutions: inNamespace(service.ListWorkflowExecutionsRequest),
  CountWorkflowExecutions: inNamespace(service.CountWorkflowExecutionsRequest),
  DescribeWorkflowExecution: inNamespace(service.DescribeWorkflowExecutionRequest),
  GetWorkflowExecutionHistory: inNamespace(service.GetWorkflowExecutionHistoryRequest, (request, call) =>
    checkRead(request.execution, call),
  ),
  PollWorkflowExecutionUpdate: inNamespace(service.PollWorkflowExecutionUpdateRequest, (request, call) =>
    checkRead(request.updateRef?.workflowExecution, call),
  ),
  QueryWorkflow: inNamespace(service.QueryWorkflowRequest, checkQuery),
  ListSchedules: inNamespace(service.ListSchedulesRequest, refuseConfined),
  DescribeSchedule: inNamespace(service.DescribeScheduleRequest, refuseConfined),
};

export const CHANGING_CALLS: Readonly<Record<string, Filter>> = {
  StartWorkflowExecution: inNamespace(service.StartWorkflowExecutionRequest, checkStart),
  SignalWorkflowExecution: inNamespace(service.SignalWorkflowExecutionRequest, checkSignal),
  UpdateWorkflowExecution: inNamespace(service.UpdateWorkflowExecutionRequest, checkUpdate),
  DeleteWorkflowExecution: inNamespace(service.DeleteWorkflowExecutionRequest, (request, call) =>
    checkDeletion(request.workflowExecution, call),
  ),
  TerminateWorkflowExecution: inNamespace(service.TerminateWorkflowExecutionRequest, (request, call) =>
    checkTermination(request.workflowExecution, call),
  ),
  CreateSchedule: inNamespace(service.CreateScheduleRequest, checkNewSchedule),
  UpdateSchedule: inNamespace(service.UpdateScheduleRequest, checkScheduleUpdate),
  PatchSchedule: inNamespace(service.PatchScheduleRequest, checkSchedulePatch),
  DeleteSchedule: inNamespace(service.DeleteScheduleRequest, checkExistingSchedule),
};

export const RESPONSES_TO_CONFINED_USERS: Readonly<Record<string, Filter>> = {
  DescribeWorkflowExecution: filter(service.DescribeWorkflowExecutionResponse, (response, call) =>
    hideForeignPlan(response.workflowExecutionInfo, call),
  ),
  ListWorkflowExecutions: filter(service.ListWorkflowExecutionsResponse, async ({ executions }, call) => {
    for (const info of executions) await hideForeignPlan(info, call);
  }),
};
