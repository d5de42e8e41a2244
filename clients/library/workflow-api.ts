/**
 * The public interface of `zonewright/workflow`, for a team's own Temporal workflows. Releases may add to it, but never
 * remove or change anything. The build ships this file as type declarations, so it holds only declarations.
 */
import type { ChildWorkflowHandle, ChildWorkflowOptions, SignalDefinition } from '@temporalio/workflow';
import type { OperationInputs, OperationResults, OperationType, StartOptions } from './api.ts';

export type { OperationResults, OperationType };
export type { ServicesFile, ZoneFile } from './api.ts';

/** The task queue of every operation. */
export declare const TASK_QUEUE: 'zonewright';

/** An operation's input, with the start options. It cannot name a file, because a Temporal worker plans it. */
export type OperationInput<T extends OperationType> = Omit<OperationInputs[T], 'file' | 'supersede'> &
  Omit<StartOptions, 'ask' | 'requestId'> & {
    /** Who starts the operation. It is recorded as unverified (default: `workflow:` and the parent's workflow type). */
    readonly actor?: string | undefined;
  };

/** The signature of an operation's workflow, for example for a stub in a test. */
export type OperationWorkflow<T extends OperationType> = (
  input: OperationInput<T>,
) => Promise<OperationResults[T]>;

/** A workflow id has up to 100 letters, digits, `-`, `_` and `:` (default: the type, the parent's run id and a number). */
export type ChildOptions = Pick<ChildWorkflowOptions, 'workflowId' | 'staticSummary' | 'staticDetails'>;

/**
 * Starts an operation as a child workflow. The operation rolls back if the current cancellation scope is cancelled, or if
 * the parent closes first. `result()` waits for that rollback.
 */
export declare function startOperation<T extends OperationType>(
  type: T,
  input: OperationInput<T>,
  options?: ChildOptions,
): Promise<ChildWorkflowHandle<OperationWorkflow<T>>>;

/**
 * Like `startOperation`, but waits for the result.
 *
 * @throws {CancelledFailure} if the current cancellation scope was cancelled, once the operation has rolled back
 * @throws {ChildWorkflowFailure} whose `cause` has a `type`, such as `InvalidInput`, `Declined`, `Aborted` or `Leftover`
 */
export declare function executeOperation<T extends OperationType>(
  type: T,
  input: OperationInput<T>,
  options?: ChildOptions,
): Promise<OperationResults[T]>;

export interface ApprovalRequest {
  /** The workflow id of the operation. */
  readonly workflowId: string;
  readonly type: string;
  /** The id of the question. */
  readonly question: string;
  /** The question, as a user sees it. */
  readonly text: string;
  /** The plan as the CLI prints it. The wording may change between releases. */
  readonly plan?: string | undefined;
}

/** An operation sends this to its parent when its plan needs an approval. Without a handler, it waits for a user. */
export declare const approvalRequestSignal: SignalDefinition<[ApprovalRequest]>;

/** Answers a request. It does nothing if a user has answered first, or if the operation has ended. */
export declare function answerApproval(request: ApprovalRequest, choice: 'approve' | 'reject'): Promise<void>;

export interface Control {
  readonly actor?: string | undefined;
  /** The reason, saved in the operation's record. */
  readonly reason?: string | undefined;
}

export interface Decision extends Control {
  readonly choice: string;
  /** The id of the question (default: the open one). An answer is not kept for a later question. */
  readonly question?: string | undefined;
}

/** Pauses the operation before its next step. */
export declare const pauseSignal: SignalDefinition<[Control]>;
export declare const resumeSignal: SignalDefinition<[Control]>;
/** Tells the operation to stop and undo its changes. */
export declare const abortSignal: SignalDefinition<[Control]>;
/** Answers a question with one of its choices. */
export declare const decideSignal: SignalDefinition<[Decision]>;
