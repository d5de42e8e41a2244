/** Checks a user's calls to an existing workflow. Each call is tied to the run that was checked, because ids are reused. */
import type { temporal } from '@temporalio/proto';
import { ANSWER_MESSAGES, CONTROLS } from '../../../domain/operations/control-messages.ts';
import { STARTERS_PLAN_MEMO } from '../../../domain/operations/definition.ts';
import { QUERY_WORKFLOW_ID_PREFIX } from '../../../domain/users/query-workflows.ts';
import { zoneWatchWorkflowId } from '../../../domain/zone/automation/watch.ts';
import { allowOnlyFields, Refusal } from './refusal.ts';
import { isOperation, zoneWatchScope } from './starts.ts';
import {
  describeWorkflow,
  factsOf,
  factsWithRelease,
  readPayloads,
  type Execution,
  type UserCall,
  type WorkflowInfo,
} from './user-call.ts';

const CONTROL_NAMES: readonly string[] = [...CONTROLS, ...ANSWER_MESSAGES];
/** The Temporal UI sends the last two. */
const QUERY_NAMES = ['explain', 'progress', '__stack_trace', '__temporal_workflow_metadata'];

const isQueryWorkflow = (execution: Execution): boolean =>
  execution?.workflowId?.startsWith(QUERY_WORKFLOW_ID_PREFIX) === true;

/** Checks that the user may read a workflow's input and results. */
export async function checkRead(execution: Execution, call: UserCall): Promise<void> {
  const { rights } = call;
  if (!isQueryWorkflow(execution) && !rights.isConfined) return;
  const info = await describeWorkflow(call, execution);
  const { id, starter } = factsOf(info);
  if (isQueryWorkflow(execution)) {
    if (starter !== rights.person) throw new Refusal(`"${id}" is another user's query`);
  } else if (!(await mayControl(info, call))) throw new Refusal(rights.denial(`read "${id}"`));
  if (execution) execution.runId = info.execution?.runId ?? '';
}

/** The right to control an operation covers its child operations. */
async function mayControl(info: WorkflowInfo, call: UserCall): Promise<boolean> {
  if (call.rights.mayControl(await factsWithRelease(info, call))) return true;
  return (
    Boolean(info.parentExecution) && mayControl(await describeWorkflow(call, info.parentExecution), call)
  );
}

async function describeOperation(execution: Execution, call: UserCall): Promise<WorkflowInfo> {
  const info = await describeWorkflow(call, execution);
  const { id, type } = factsOf(info);
  if (!isOperation(type)) throw new Refusal(`"${id}" is not an operation`);
  return info;
}

async function checkControl(
  execution: Execution,
  { name, args, header }: temporal.api.update.v1.IInput,
  call: UserCall,
): Promise<WorkflowInfo> {
  if (!CONTROL_NAMES.includes(name ?? ''))
    throw new Refusal(`users cannot send "${name}"; expected one of ${CONTROL_NAMES.join(', ')}`);
  await readPayloads(call, [...(args?.payloads ?? []), ...Object.values(header?.fields ?? {})]);
  const info = await describeOperation(execution, call);
  if (await mayControl(info, call)) return info;
  throw new Refusal(call.rights.denial(`send "${name}" to "${execution?.workflowId}"`));
}

export async function checkSignal(
  request: temporal.api.workflowservice.v1.ISignalWorkflowExecutionRequest,
  call: UserCall,
): Promise<void> {
  const { workflowExecution, signalName: name = '', input: args = null, header = null } = request;
  const { execution = null } = await checkControl(workflowExecution, { name, args, header }, call);
  request.workflowExecution = execution;
}

export async function checkUpdate(
  request: temporal.api.workflowservice.v1.IUpdateWorkflowExecutionRequest,
  call: UserCall,
): Promise<void> {
  const update = request.request ?? {};
  allowOnlyFields(update, ['meta', 'input', 'requestId']);
  const { firstRunId = '' } = await checkControl(request.workflowExecution, update.input ?? {}, call);
  request.firstExecutionRunId ||= firstRunId;
  if (update.meta) update.meta.identity = call.rights.person;
}

export async function checkQuery(
  { execution, query }: temporal.api.workflowservice.v1.IQueryWorkflowRequest,
  call: UserCall,
): Promise<void> {
  if (!QUERY_NAMES.includes(query?.queryType ?? ''))
    throw new Refusal(`users cannot send the query "${query?.queryType}"`);
  await readPayloads(call, [
    ...(query?.queryArgs?.payloads ?? []),
    ...Object.values(query?.header?.fields ?? {}),
  ]);
  await describeOperation(execution, call);
  await checkRead(execution, call);
}

export async function checkDeletion(execution: Execution, call: UserCall): Promise<void> {
  if (!isQueryWorkflow(execution)) throw new Refusal('users can delete only their own queries');
  await checkRead(execution, call);
}

export function checkTermination(execution: Execution, { rights }: UserCall): void {
  const id = execution?.workflowId ?? '';
  const [zone = ''] = /zone\d+$/.exec(id) ?? [];
  if (id !== zoneWatchWorkflowId(zone))
    throw new Refusal('users can terminate only a zone watch; stop an operation with "zonewright op abort"');
  if (!rights.mayManageAutomation(zoneWatchScope(zone)))
    throw new Refusal(rights.denial(`stop the zone watch of ${zone}`));
}

/** A confined user sees the status of every operation, which can hold the lock that they wait for, but not its plan. */
export async function hideForeignPlan(info: WorkflowInfo | null | undefined, call: UserCall): Promise<void> {
  if (info?.memo?.fields && !call.rights.mayControl(await factsWithRelease(info, call)))
    delete info.memo.fields[STARTERS_PLAN_MEMO];
}
