/** Sends pause, resume, abort and decide updates to a running operation. */
import {
  WorkflowNotFoundError,
  WorkflowUpdateFailedError,
  WorkflowUpdateRPCTimeoutOrCancelledError,
  type Client,
  type WorkflowExecutionDescription,
  type WorkflowHandle,
  type WorkflowUpdateHandle,
} from '@temporalio/client';
import { ClientError, type ClientErrorOptions } from '../../connections/errors.ts';
import { canOperationBeQueried, TASK_PICKUP_MS } from '../../connections/pollers.ts';
import type { Signing } from '../../connections/proofs.ts';
import { controlSubject, WANTS_PROOFS_MEMO } from '../../domain/approvals/proof.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { inputLimitIssue } from '../../domain/input/limits.ts';
import { firstRunIdOf } from '../../domain/operations/operation-id.ts';
import { CLEAN_UP_COMMAND } from '../../domain/operations/terminated.ts';
import { withRedactedReason } from '../../domain/text/actors.ts';
import { currentUserIdentity } from './actor.ts';
import { describeWorkflow } from '../../planning/runs/describe.ts';

export type OperationControl = 'pause' | 'resume' | 'abort' | 'decide';

export interface ControlRequest {
  /** The user making the request (default: the local user). */
  readonly actor?: string;
  /** Display name, if `actor` is an id. */
  readonly actorName?: string;
  readonly reason: string;
  readonly question?: string;
  readonly choice?: string;
}

/** Timeout for an update that a Temporal worker has picked up. The worker might have to replay a long history first. */
const REPLAY_TIMEOUT_MS = 12_000;
/** Timeout for an accepted update. It is longer than the operation waits for the pki worker to verify a proof. */
const RESULT_TIMEOUT_MS = 30_000;
/** `PENDING_WORKFLOW_TASK_STATE_STARTED` in Temporal's API: a worker is processing the workflow task. */
const STARTED = 2;

/**
 * Sends a control update and returns the operation's response. Under an approval policy, the update is signed with
 * the user's AWS identity.
 *
 * @param updateId idempotency key: a repeated request gets the same response and takes effect once
 * @throws {ClientError} if the operation rejects the update, or if it stays queued because no worker picks it up
 */
export async function controlOperation(
  client: Client,
  name: string,
  control: OperationControl,
  request: ControlRequest,
  updateId: string = crypto.randomUUID(),
): Promise<string> {
  const tooLong = inputLimitIssue(request);
  if (tooLong !== undefined) throw new InvalidInput(`the request to ${control} "${name}"`, [tooLong]);
  const operation = await describeWorkflow(client, name);
  // Address the workflow's whole chain of runs, because Continue-As-New can start a new run at any moment.
  const firstExecutionRunId = firstRunIdOf(operation);
  const handle = client.workflow.getHandle(operation.workflowId, undefined, { firstExecutionRunId });
  const unsigned = { actor: currentUserIdentity(), ...withRedactedReason(request) };
  const { proof, problem } = await signIfWanted(client, operation, control, unsigned);
  const args: [object] = [proof === undefined ? unsigned : { ...unsigned, proof }];
  let update: WorkflowUpdateHandle<string> | undefined;
  try {
    update = await sendUntilAccepted(client, handle, control, { args, updateId });
    return await client.withDeadline(Date.now() + RESULT_TIMEOUT_MS, update.result.bind(update));
  } catch (error) {
    if (error instanceof WorkflowUpdateFailedError)
      throw new ClientError('refused', error.cause?.message ?? error.message, unsignedAdvice(problem));
    if (error instanceof WorkflowNotFoundError)
      throw new ClientError('refused', `Cannot ${control} "${name}": it has ended`);
    if (!isUpdateTimeout(error)) throw error;
    throw update === undefined ? queuedError(control, name, operation) : unfinishedError(control, name);
  }
}

/**
 * Ends an operation that cannot roll back, because its worker version has no workers.
 *
 * @throws {ClientError} if it has ended, or a Temporal worker could still run it
 */
export async function terminateStrandedOperation(
  client: Client,
  name: string,
  reason: string,
): Promise<string> {
  const operation = await describeWorkflow(client, name);
  if (operation.status.name !== 'RUNNING')
    throw new ClientError('refused', `Cannot terminate "${name}": it has ended`);
  if (await canOperationBeQueried(client, operation))
    throw new ClientError('refused', `Cannot terminate "${name}": a Temporal worker can still roll it back`, {
      expectation: `"zonewright op abort ${name}"; if its last worker has just stopped, try again in 75 seconds`,
    });
  const by = withRedactedReason({ reason });
  await client.workflow
    .getHandle(operation.workflowId, operation.runId)
    .terminate([currentUserIdentity(), by.reason].filter(Boolean).join(': '));
  return `"${name}" is terminated. When the Temporal workers are running, "${CLEAN_UP_COMMAND}" removes what it has left.`;
}

/** Sends an update, and waits until the operation's validator has accepted or rejected it. */
async function sendUntilAccepted(
  client: Client,
  handle: WorkflowHandle,
  control: OperationControl,
  options: { readonly args: [object]; readonly updateId: string },
): Promise<WorkflowUpdateHandle<string>> {
  const send = (timeoutMs: number): Promise<WorkflowUpdateHandle<string>> =>
    client.withDeadline(Date.now() + timeoutMs, () =>
      handle.startUpdate<string, [object]>(control, { ...options, waitForStage: 'ACCEPTED' }),
    );
  return send(TASK_PICKUP_MS).catch(async (error: unknown) => {
    const isProcessing =
      isUpdateTimeout(error) && Number((await handle.describe()).raw.pendingWorkflowTask?.state) === STARTED;
    if (!isProcessing) throw error;
    return send(REPLAY_TIMEOUT_MS);
  });
}

/** Signs a control only for an operation under an approval policy. Other operations might not know the field. */
async function signIfWanted(
  client: Client,
  operation: WorkflowExecutionDescription,
  control: OperationControl,
  request: ControlRequest,
): Promise<Signing> {
  if (operation.memo?.[WANTS_PROOFS_MEMO] !== true) return {};
  // Loaded here, so that a control without a policy does not load the AWS SDK.
  const { trySign } = await import('../../connections/proofs.ts');
  const { workflowId, type } = operation;
  return trySign(
    client,
    controlSubject({ workflowId, run: firstRunIdOf(operation), type }, control, request),
  );
}

const unsignedAdvice = (problem: string | undefined): ClientErrorOptions =>
  problem === undefined
    ? {}
    : { expectation: `the request was sent unsigned (${problem}); run "zonewright context login"` };

const isUpdateTimeout = (error: unknown): boolean =>
  error instanceof WorkflowUpdateRPCTimeoutOrCancelledError;

/** Builds the error for an update that no worker has picked up. The Temporal server keeps it queued in memory. */
const queuedError = (
  control: OperationControl,
  name: string,
  { taskQueue }: WorkflowExecutionDescription,
): ClientError =>
  new ClientError(
    'waiting',
    `"${control}" for "${name}" is queued: no Temporal worker on task queue "${taskQueue}" has picked it up yet`,
    {
      expectation: `a running Temporal worker; the request applies when one starts (check with "zonewright op explain ${name}")`,
    },
  );

const unfinishedError = (control: OperationControl, name: string): ClientError =>
  new ClientError('waiting', `"${name}" has received "${control}", but has not finished checking it`, {
    expectation: `running Temporal workers; the request can still apply (check with "zonewright op explain ${name}")`,
  });
