/** Checks a user's changes to schedules. A schedule starts workflows, so its action is checked like a start. */
import protos, { type temporal } from '@temporalio/proto';
import { formatScope, scopeOf, type OperationScope } from '../../../domain/approvals/scope.ts';
import { ownProperty } from '../../../domain/input/parse.ts';
import { operations } from '../../../domain/operations.ts';
import { MIN_SCHEDULE_INTERVAL_MS, scheduleTimeouts } from '../../../domain/schedules.ts';
import { allowOnlyFields, Refusal } from './refusal.ts';
import { NEW_WORKFLOW_FIELDS, readNewWorkflow, refuseReservedId, requireRightToAutomate } from './starts.ts';
import { readPayloads, type UserCall } from './user-call.ts';

const service = protos.temporal.api.workflowservice.v1;
const { ScheduleOverlapPolicy } = protos.temporal.api.enums.v1;

type PutRequest = temporal.api.workflowservice.v1.ICreateScheduleRequest;
type PatchRequest = temporal.api.workflowservice.v1.IPatchScheduleRequest;

const MIN_RUN_SECONDS = scheduleTimeouts(MIN_SCHEDULE_INTERVAL_MS).runMs / 1_000;

export async function checkNewSchedule(
  { scheduleId, schedule, initialPatch, memo }: PutRequest,
  call: UserCall,
): Promise<void> {
  const action = schedule?.action?.startWorkflow ?? {};
  const { id, type, input } = await readNewWorkflow(action, call);
  const startedBy: readonly string[] = ownProperty(operations, type)?.startedBy ?? [];
  if (!startedBy.includes('schedule')) throw new Refusal(`a schedule cannot start "${type}"`);
  requireRightToAutomate(call.rights, scopeOf(type, input));
  allowOnlyFields(action, [...NEW_WORKFLOW_FIELDS, 'workflowRunTimeout']);
  allowOnlyFields(action.memo?.fields ?? {}, ['zonewright']);
  allowOnlyFields(initialPatch ?? {}, []);
  allowOnlyFields(schedule?.policies ?? {}, ['overlapPolicy', 'catchupWindow']);
  requireSkippedOverlaps(schedule?.policies?.overlapPolicy);
  await readPayloads(call, Object.values(memo?.fields ?? {}));
  refuseReservedId(id);
  if (id !== scheduleId || input.actor !== `schedule:${id}`)
    throw new Refusal(`the workflow's id must be "${scheduleId}", and its actor "schedule:${scheduleId}"`);
  if (Number(action.workflowRunTimeout?.seconds ?? 0) < MIN_RUN_SECONDS)
    throw new Refusal(`the run timeout must be at least ${MIN_RUN_SECONDS} s`);
}

export async function checkScheduleUpdate(request: PutRequest, call: UserCall): Promise<void> {
  await checkNewSchedule(request, call);
  await checkExistingSchedule(request, call);
}

export async function checkSchedulePatch(request: PatchRequest, call: UserCall): Promise<void> {
  const scope = await checkExistingSchedule(request, call);
  allowOnlyFields(request.patch ?? {}, ['pause', 'unpause', 'triggerImmediately']);
  const trigger = request.patch?.triggerImmediately;
  if (!trigger) return;
  requireSkippedOverlaps(trigger.overlapPolicy);
  requireRightToAutomate(call.rights, scope);
}

/** Checks that the user may change a schedule, and returns the scope of the operation that it starts. */
export async function checkExistingSchedule(
  { scheduleId = '' }: PatchRequest,
  call: UserCall,
): Promise<OperationScope> {
  const { namespace, rights, send } = call;
  const request = service.DescribeScheduleRequest.encode({ namespace, scheduleId }).finish();
  const { schedule } = service.DescribeScheduleResponse.decode(
    await send('DescribeSchedule', Buffer.from(request)),
  );
  const { type, input } = await readNewWorkflow(schedule?.action?.startWorkflow ?? {}, call);
  const scope = scopeOf(type, input);
  if (rights.mayManageAutomation(scope)) return scope;
  throw new Refusal(rights.denial(`change a schedule of ${formatScope(scope)}`));
}

/** Other policies cancel or terminate the running operation, or start several. */
function requireSkippedOverlaps(
  policy: temporal.api.enums.v1.ScheduleOverlapPolicy | null | undefined,
): void {
  if (policy !== ScheduleOverlapPolicy.SCHEDULE_OVERLAP_POLICY_SKIP)
    throw new Refusal('the overlap policy must be SKIP');
}
