/** Checks the workflows that a user starts: operations, queries and the zone watch. */
import { defaultPayloadConverter } from '@temporalio/common';
import protos, { type temporal } from '@temporalio/proto';
import { z } from 'zod';
import { accessRequestSchema, arnToDescribe } from '../../../domain/access.ts';
import { WANTS_PROOFS_MEMO } from '../../../domain/approvals/proof.ts';
import { formatScope, OPERATION_TYPE_NAMES, type OperationScope } from '../../../domain/approvals/scope.ts';
import { ownProperty } from '../../../domain/input/parse.ts';
import {
  isStartedBySchedule,
  isStartedByZoneWatch,
  STARTERS_PLAN_MEMO,
} from '../../../domain/operations/definition.ts';
import { SEARCH_ATTRIBUTES } from '../../../domain/operations/search-attributes.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import { QUERY_WORKFLOW_ID_PREFIX, QUERY_WORKFLOWS } from '../../../domain/users/query-workflows.ts';
import type { UserRights, WorkflowFacts } from '../../../domain/users/rights.ts';
import { ZONE_WATCH_WORKFLOW_TYPE, zoneWatchWorkflowId } from '../../../domain/zone/automation/watch.ts';
import { allowOnlyFields, Refusal } from './refusal.ts';
import { readPayloads, STARTER_MEMO, type UserCall } from './user-call.ts';
import { INTENT_MEMO } from '../../../domain/operations/service-ids.ts';

const { WorkflowIdConflictPolicy } = protos.temporal.api.enums.v1;

type StartRequest = temporal.api.workflowservice.v1.IStartWorkflowExecutionRequest;

/** The fields that a start and a schedule's action share. */
export const NEW_WORKFLOW_FIELDS = [
  'workflowId',
  'workflowType',
  'taskQueue',
  'input',
  'memo',
  'header',
  'userMetadata',
];

/**
 * Among the fields left out, `requestEagerExecution` would return a workflow task, a timeout would end an operation
 * without its undo, and `versioningOverride` would select workers with an older policy.
 */
const START_FIELDS = [...NEW_WORKFLOW_FIELDS, 'namespace', 'identity', 'requestId', 'searchAttributes'];

/** The ids of lock managers, watches, queries and Temporal's own workflows. */
const RESERVED_ID = /^(keeper|watch|spot|pool-watch|look|temporal-sys)-/;

const inputSchema = z.looseObject({ zone: z.string().optional(), actor: z.string().optional() });

export interface NewWorkflow extends WorkflowFacts {
  readonly input: z.output<typeof inputSchema>;
}

export const isOperation = (type: string): boolean => OPERATION_TYPE_NAMES.some((name) => name === type);

/** A zone watch starts this operation. */
export const zoneWatchScope = (zone: string): OperationScope => ({ type: 'NodeReplace', zones: [zone] });

export async function checkStart(request: StartRequest, call: UserCall): Promise<void> {
  const { rights } = call;
  const workflow = await readNewWorkflow(request, call);
  if (isOperation(workflow.type)) checkOperation(request, workflow, rights);
  else if (workflow.type === ZONE_WATCH_WORKFLOW_TYPE) checkZoneWatch(request, workflow, rights);
  else checkQuery(request, workflow, rights);
  const fields = request.memo?.fields ?? {};
  allowOnlyFields(fields, [STARTERS_PLAN_MEMO, WANTS_PROOFS_MEMO, INTENT_MEMO, 'request']);
  request.memo = { fields: { ...fields, [STARTER_MEMO]: defaultPayloadConverter.toPayload(rights.person) } };
}

export async function readNewWorkflow(
  {
    workflowId,
    workflowType,
    taskQueue,
    input,
    memo,
    header,
  }: temporal.api.workflow.v1.INewWorkflowExecutionInfo,
  call: UserCall,
): Promise<NewWorkflow> {
  if (taskQueue?.name !== TASK_QUEUES.workflows)
    throw new Refusal(`the task queue is "${taskQueue?.name}"; expected "${TASK_QUEUES.workflows}"`);
  allowOnlyFields(taskQueue, ['name', 'kind']);
  await readPayloads(call, [...Object.values(memo?.fields ?? {}), ...Object.values(header?.fields ?? {})]);
  const { data: args } = z.tuple([inputSchema]).safeParse(await readPayloads(call, input?.payloads));
  if (args === undefined)
    throw new Refusal('the input must be one object, whose "zone" and "actor" are strings');
  return { id: workflowId ?? '', type: workflowType?.name ?? '', zone: args[0].zone, input: args[0] };
}

export function refuseReservedId(id: string): void {
  if (RESERVED_ID.test(id)) throw new Refusal(`the id "${id}" is reserved for zonewright's own workflows`);
}

function checkOperation(request: StartRequest, workflow: NewWorkflow, rights: UserRights): void {
  const { id, type, input } = workflow;
  if (!rights.mayStart(type)) throw new Refusal(rights.denial(`start ${type}`));
  allowOnlyFields(request, [...START_FIELDS, 'workflowIdConflictPolicy']);
  allowOnlyFields(request.searchAttributes?.indexedFields ?? {}, [
    SEARCH_ATTRIBUTES.actor,
    SEARCH_ATTRIBUTES.zone,
  ]);
  if (
    request.workflowIdConflictPolicy ===
    WorkflowIdConflictPolicy.WORKFLOW_ID_CONFLICT_POLICY_TERMINATE_EXISTING
  )
    throw new Refusal('users cannot terminate a running operation by starting another');
  refuseReservedId(id);
  const names = [input['service'], input['applications'], input['only'], input['changes']].flat();
  if (
    !rights.mayUseId(
      workflow,
      names.filter((name) => typeof name === 'string'),
    )
  )
    throw new Refusal(
      `the id is "${id}"; expected "roll-<zone>-<service>" or "services-<zone>-<application>"`,
    );
  // The workers ask these actors for no signature.
  const { actor = '' } = input;
  if (isStartedBySchedule(actor) || isStartedByZoneWatch(actor))
    throw new Refusal(`users cannot act as "${actor}"`);
}

function checkZoneWatch(request: StartRequest, { id, zone = '' }: NewWorkflow, rights: UserRights): void {
  allowOnlyFields(request, [...START_FIELDS, 'workflowIdConflictPolicy']);
  allowOnlyFields(request.searchAttributes?.indexedFields ?? {}, [SEARCH_ATTRIBUTES.zone]);
  if (id !== zoneWatchWorkflowId(zone))
    throw new Refusal(`the id is "${id}"; expected "${zoneWatchWorkflowId(zone)}"`);
  requireRightToAutomate(rights, zoneWatchScope(zone));
}

export function requireRightToAutomate(rights: UserRights, scope: OperationScope): void {
  if (!rights.mayAutomate(scope)) throw new Refusal(rights.denial(`run ${formatScope(scope)} unattended`));
}

function checkQuery(request: StartRequest, workflow: NewWorkflow, rights: UserRights): void {
  const { id, type, zone } = workflow;
  const audience = ownProperty(QUERY_WORKFLOWS, type);
  if (audience === undefined) throw new Refusal(`users cannot start a workflow of type "${type}"`);
  allowOnlyFields(request, [...START_FIELDS, 'workflowExecutionTimeout']);
  allowOnlyFields(request.searchAttributes?.indexedFields ?? {}, ['TemporalNamespaceDivision']);
  if (!id.startsWith(QUERY_WORKFLOW_ID_PREFIX))
    throw new Refusal(`the id is "${id}"; expected an id that begins with "${QUERY_WORKFLOW_ID_PREFIX}"`);
  if (Number(request.workflowExecutionTimeout?.seconds ?? 0) <= 0)
    throw new Refusal('a query needs an execution timeout');
  if (!describesUser(workflow) && !rights.mayQuery(audience, zone))
    throw new Refusal(rights.denial(`run the query ${type} in ${zone}`));
}

/** True for the query of `context login`, which concerns no zone. */
function describesUser({ type, input }: NewWorkflow): boolean {
  const { data: request } = accessRequestSchema.safeParse(input);
  return type === 'LetIn' && request !== undefined && arnToDescribe(request) !== undefined;
}
