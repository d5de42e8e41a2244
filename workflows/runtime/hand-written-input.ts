/**
 * Does for a hand-written input what a client does before it starts an operation: it plans, shows the plan, gets the
 * approval, bakes a missing image and uploads what the operation reads from the zone store.
 */
import {
  ActivityCancellationType,
  ApplicationFailure,
  proxyActivities,
  upsertMemo,
  upsertSearchAttributes,
  workflowInfo,
  type ActivityOptions,
} from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { ChildOperation } from '../../domain/operations.ts';
import { operationInput, type OperationInput } from '../../domain/operations/definition.ts';
import {
  assertUsableWorkflowId,
  isHandWrittenInput,
  parseHandWrittenInput,
  STANDARD_ID_MEMO,
  type HandWrittenInputActivities,
  type PlanInputRequest,
  type PlannedInput,
} from '../../domain/operations/hand-written-inputs.ts';
import { SEARCH_ATTRIBUTES } from '../../domain/operations/search-attributes.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { approveWithoutLock } from './approval.ts';
import { runChildOperation } from './child-operations.ts';
import type { Operation } from './operation.ts';
import { createDeclinedFailure } from './questions.ts';
import { lockScopeOf } from '../../domain/lock/scope.ts';
import { INTENT_MEMO } from '../../domain/operations/service-ids.ts';

const ACTIVITY_OPTIONS: ActivityOptions = {
  taskQueue: TASK_QUEUES.aws,
  // Planning takes seconds, unless the worker first has to download and build the tools of an image.
  startToCloseTimeout: '1 hour',
  heartbeatTimeout: '30 seconds',
  retry: { initialInterval: '1 second', maximumInterval: '20 seconds', maximumAttempts: 15 },
};
const { 'input.plan': planInput } = proxyActivities<HandWrittenInputActivities>({
  ...ACTIVITY_OPTIONS,
  summary: 'checking the input and planning',
  cancellationType: ActivityCancellationType.TRY_CANCEL,
});
const { 'input.upload': uploadInput } = proxyActivities<HandWrittenInputActivities>({
  ...ACTIVITY_OPTIONS,
  summary: 'writing to the zone store what the operation needs',
  cancellationType: ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
});

/** Validates an operation's full input. */
type FullInputParser = (input: unknown) => OperationInput;

/** Returns undefined for a full input. @throws {ApplicationFailure} `InvalidInput` for an invalid hand-written one */
export function readHandWrittenInput(
  raw: unknown,
  parseFullInput: FullInputParser,
): HandWrittenStart | undefined {
  const { workflowType: type, workflowId } = workflowInfo();
  if (!isHandWrittenInput(type, raw)) return undefined;
  try {
    assertUsableWorkflowId(workflowId);
    return new HandWrittenStart({ type, input: raw as object }, parseFullInput);
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    throw ApplicationFailure.nonRetryable(error.message, 'InvalidInput', { issues: error.issues });
  }
}

export class HandWrittenStart {
  /**
   * The operation's input. At first it holds only the start options and the zone, which is enough for the status and the
   * controls. `plan` completes this same object.
   */
  readonly input: OperationInput & { readonly zone?: string };
  readonly #parseFullInput: FullInputParser;
  #request: PlanInputRequest;
  #planned: PlannedInput | undefined;

  constructor(request: PlanInputRequest, parseFullInput: FullInputParser) {
    const { options, shortInput } = parseHandWrittenInput(request.type, request.input);
    const { actor, reason, onFailure } = options;
    this.input = {
      ...operationInput.parse({ actor, reason, onFailure, environment: 'unknown' }),
      ...(shortInput.zone === undefined ? {} : { zone: shortInput.zone }),
    };
    this.#request = request;
    this.#parseFullInput = parseFullInput;
  }

  /** The operation's result, if the plan found nothing to do. */
  get already(): unknown {
    return this.#planned?.already;
  }

  /** Makes the checks of the CLI, and completes `input`. It changes nothing. */
  async plan({ status, row }: Operation): Promise<void> {
    const wait = { what: 'a Temporal worker to check the input and plan', progressMs: 5 * MINUTE };
    const planned = await status.whileWaiting(wait, () => planInput(this.#request));
    this.#adopt(planned);
    const { zone } = this.input;
    if (zone !== undefined) upsertSearchAttributes({ [SEARCH_ATTRIBUTES.zone]: [zone] });
    upsertMemo({
      [STANDARD_ID_MEMO]: planned.standardId,
      ...(row.conflicts === 'services' && { [INTENT_MEMO]: { locks: lockScopeOf(this.input) } }),
    });
  }

  /** Asks for the approval if the operation needs one, and only then writes anything. Call it after `plan`. */
  async approveAndUpload(operation: Operation): Promise<void> {
    const planned = this.#planned as PlannedInput;
    if (operation.row.approval) await askForApproval(operation, planned);
    await operation.waitIfPaused();
    if (planned.hasUploads) {
      const upload = () => uploadInput({ ...this.#request, hash: planned.hash });
      this.#adopt(await operation.status.whileWaiting({ what: 'an upload to the zone store' }, upload));
    }
    const { bake } = this.#planned as PlannedInput;
    if (bake === undefined) return;
    const child = { type: 'BakeAmi', what: 'bake the image', ...bake } as ChildOperation;
    this.#request = { ...this.#request, baked: await runChildOperation(operation, child) };
    // The final plan names the image, so it needs its own approval.
    await this.plan(operation);
    await this.approveAndUpload(operation);
  }

  #adopt(planned: PlannedInput): void {
    const before = this.#planned?.input.zone;
    // The approval policy has been checked for the first plan's zone only.
    if (before !== undefined && before !== planned.input.zone)
      throw createDeclinedFailure(
        `Cannot continue: the plan was for ${before}, but is now for ${planned.input.zone}`,
      );
    // The actor stays as the approval policy has established it.
    Object.assign(this.input, this.#parseFullInput(planned.input), { actor: this.input.actor });
    this.#planned = planned;
  }
}

/** The operation plans again once it holds the zone lock, and runs only if that plan has the hash approved here. */
async function askForApproval(operation: Operation, { plan, hash, question }: PlannedInput): Promise<void> {
  const action = question.charAt(0).toLowerCase() + question.slice(1).replace(/\?.*$/s, '');
  operation.status.showPlan(plan);
  try {
    await approveWithoutLock(operation, async () => ({ hash, action, text: plan }));
  } finally {
    operation.status.showPlan(undefined);
  }
}
