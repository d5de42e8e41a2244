/** An operation request: the plan and input of an operation that is prepared but not yet started. */
import type { Client, WorkflowHandle } from '@temporalio/client';
import { operations, type OperationType, type StartInput } from '../domain/operations.ts';
import type { OperationInput } from '../domain/operations/definition.ts';
import type * as workflows from '../workflows/index.ts';
import type { Requester } from '../clients/operations/start-options.ts';

/** What an operation returns. */
export type OperationResult<T extends OperationType> = Awaited<ReturnType<(typeof workflows)[T]>>;

/** The workflow input fields that are specific to an operation. The common ones, such as the actor, come at start. */
export type OperationSpecificInput<T extends OperationType> = T extends OperationType
  ? Omit<StartInput<T>, Exclude<keyof OperationInput, 'environment'>>
  : never;

/** The part of a request that a client needs to show its plan and start it. */
export interface StartableRequest {
  /** Workflow id. */
  readonly id: string;
  /** Confirmation prompt, e.g. `Remove worker-2 of zone03?`. */
  readonly question: string;
  /** The plan as lines of text. */
  readonly plan: string;
  /** Warning about data that the operation deletes. Shown before the start even if no approval is needed. */
  readonly takesAway?: string;
  /** What the operation deletes, stops or overwrites, one item a line. Slack shows it above the plan. */
  readonly destroys?: readonly string[];
  /** Hash of the plan. The operation runs only a plan with the same hash. */
  readonly hash: string;
  /** Starts the workflow. @param requestId idempotency key, to recognize a request that is delivered twice */
  start(client: Client, starter: Requester, requestId?: string): Promise<WorkflowHandle>;
}

export interface RequestedOperation<T extends OperationType> extends Omit<StartableRequest, 'start'> {
  readonly type: T;
  readonly input: OperationSpecificInput<T>;
  /** The plan as printed by `--json`. */
  readonly document: object;
  /** Renders the plan as an SVG diagram. */
  readonly picture?: () => string;
  /** Set if there is nothing to do: the result to report instead of starting the operation. */
  readonly already?: OperationResult<T> | undefined;
  /** Set if an image must be baked first. `then` builds the final request from the bake's result. */
  readonly needs?: {
    readonly bake: OperationRequest<'BakeAmi'>;
    readonly then: (baked: OperationResult<'BakeAmi'>) => OperationRequest<T>;
  };
  /** Uploads what the operation reads from the zone store. Runs just before the workflow starts. */
  provide?(): Promise<void>;
  /** Streams the logs of the operation's machines until `ended` is aborted. */
  log?(ended: AbortSignal): Promise<void>;
  /** Formats the result for the user. */
  done(result: OperationResult<T>): string;
}

export type OperationRequest<T extends OperationType = OperationType> = RequestedOperation<T> &
  StartableRequest;

/** Turns a prepared operation into a request with a `start` method. Every operation is started this way. */
export function operationRequest<T extends OperationType>(
  prepared: RequestedOperation<T>,
): OperationRequest<T> {
  // In an operation id, a dot separates the workflow id from the run. Backup names contain dots, so replace them.
  const request = { ...prepared, id: prepared.id.replaceAll('.', '-') };
  return {
    ...request,
    start: async (client, starter, requestId) => {
      // No lock keeps two such operations apart, and Temporal refuses a duplicate only by its workflow id.
      if (operations[request.type].conflicts === 'nothing') {
        const { findUnderAnotherId, refuseDuplicate } = await import('./running-operation.ts');
        refuseDuplicate(request.id, await findUnderAnotherId(client, request));
      }
      await request.provide?.();
      const { startWorkflow } = await import('../clients/operations/start.ts');
      return startWorkflow(client, request, starter, requestId);
    },
  };
}
