/** Completes a hand-written input. A Temporal worker runs this code, in the place of a client. */
import { withWarningsSentTo } from '../connections/warnings.ts';
import { ZonewrightError } from '../domain/errors.ts';
import {
  parseHandWrittenInput,
  type PlanInputRequest,
  type PlannedInput,
} from '../domain/operations/hand-written-inputs.ts';
import { durationMs } from './input/short-input.ts';
import { planOperation } from './plan-operation.ts';
import type { OperationRequest } from './request.ts';
import type { OperationResult } from '../domain/operations.ts';
import { findRunningOperation, refuseDuplicate } from './running-operation.ts';
import { planTextForApprover } from './plan-text.ts';
import type { RequestDependencies } from './sources.ts';
import { findDuplicateApply } from './services/open-releases.ts';

/** Keeps a plan well within Temporal's limit of 2 MB for an activity's result and for a memo. */
const MAX_PLAN_LENGTH = 200_000;

/** Makes the checks of the CLI, and returns the plan and the full input. It changes nothing. */
export async function planHandWrittenInput(
  sources: RequestDependencies,
  given: PlanInputRequest,
): Promise<PlannedInput> {
  const { request, planned } = await prepare(sources, given);
  // Temporal refuses a duplicate only by its workflow id, which the user chose.
  const findDuplicate = request.otherIds ? findDuplicateApply : findRunningOperation;
  if (request.already === undefined)
    refuseDuplicate(request.id, await findDuplicate(await sources.temporal(), request, sources.workflowId));
  return planned;
}

/** Writes what the operation, or the bake before it, reads from the zone store. @param given.hash the approved plan */
export async function uploadForHandWrittenInput(
  sources: RequestDependencies,
  given: PlanInputRequest & { readonly hash: string },
): Promise<PlannedInput> {
  const { request, planned } = await prepare(sources, given);
  if (planned.hash !== given.hash)
    throw new ZonewrightError(
      'Declined',
      'Cannot run the plan: it has changed since it was made; start the operation again',
    );
  await (request.needs?.bake ?? request).provide?.();
  return planned;
}

async function prepare(
  sources: RequestDependencies,
  { type, input, baked }: PlanInputRequest,
): Promise<{ readonly request: OperationRequest; readonly planned: PlannedInput }> {
  const { options, shortInput } = parseHandWrittenInput(type, input);
  const { actor, reason, onFailure, ifFree } = options;
  const questionDeadlineMs = durationMs(options, 'questionDeadline', `the input of ${type}`);
  const warnings = new Set<string>();
  const first = await withWarningsSentTo(
    (line) => warnings.add(line),
    () => planOperation(sources, type, shortInput),
  );
  const request =
    (baked === undefined ? undefined : await first.needs?.then(baked as OperationResult<'BakeAmi'>)) ?? first;
  const bake = request.needs?.bake;
  const common = {
    actor,
    reason,
    onFailure,
    whenHeld: ifFree ? 'refuse' : 'wait',
    questionDeadlineMs,
  };
  const planned = {
    standardId: request.id,
    input: { ...request.input, ...common } as PlannedInput['input'],
    // The user has no terminal, so warnings are shown with the plan.
    plan: [...warnings, planText(request)].join('\n'),
    hash: request.hash,
    question: request.question,
    hasUploads: (bake ?? request).provide !== undefined,
    ...(bake === undefined ? { already: request.already } : { bake: { id: bake.id, input: bake.input } }),
  };
  return { request, planned };
}

/** The plan, with what it destroys first. A plan is never cut, because the user approves what is shown. */
function planText(request: OperationRequest): string {
  const { type } = request;
  const text = planTextForApprover(request);
  if (text.length <= MAX_PLAN_LENGTH) return text;
  throw new ZonewrightError(
    'InvalidInput',
    `Cannot show the plan of ${type}: it has ${text.length} characters, and at most ${MAX_PLAN_LENGTH} fit; start this operation with the CLI`,
  );
}
