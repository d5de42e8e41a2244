/** An operation that somebody is about to start: what it would do, before anything has been changed. */
import type { Client, WorkflowHandle } from '@temporalio/client';
import type { OperationType, StartInput } from '../../domain/operations.ts';
import type { OperationInput } from '../../domain/operations/row.ts';
import type * as workflows from '../../workflows/index.ts';
import type { Asker } from './start-options.ts';

/** What an operation returns. */
export type ResultOf<T extends OperationType> = Awaited<ReturnType<(typeof workflows)[T]>>;

/** What its request says of an operation's input; the rest is said by whoever starts it. */
export type OwnInput<T extends OperationType> = T extends OperationType
  ? Omit<StartInput<T>, Exclude<keyof OperationInput, 'environment'>>
  : never;

/** What is shown of a request before it is started, and the start. */
export interface Startable {
  /** Workflow id. */
  readonly id: string;
  /** As a question: `Remove worker-2 of zone03?`. */
  readonly question: string;
  /** The plan as lines of text. */
  readonly plan: string;
  /** What it removes that somebody may want: said before it begins, also where no approval is needed. */
  readonly takesAway?: string;
  /** Of the plan: what runs later must bear the same. */
  readonly hash: string;
  /** @param wish id of the wish that starts it, by which one that is delivered twice is recognised */
  start(client: Client, asker: Asker, wish?: string): Promise<WorkflowHandle>;
}

export interface RequestedOperation<T extends OperationType> extends Omit<Startable, 'start'> {
  readonly type: T;
  readonly input: OwnInput<T>;
  /** The plan for programs. */
  readonly document: object;
  /** The plan as SVG. */
  readonly picture?: () => string;
  /** What comes of it where there is nothing to do: it need not be started. */
  readonly already?: ResultOf<T> | undefined;
  /** An image that must be baked first; only then is it known what would be done. */
  readonly needs?: {
    readonly bake: OperationRequest<'BakeAmi'>;
    readonly then: (baked: ResultOf<'BakeAmi'>) => OperationRequest<T>;
  };
  /** Puts in its place what the operation finds there. */
  provide?(): Promise<void>;
  /** Says what its machines write, until it has ended. */
  log?(ended: AbortSignal): Promise<void>;
  /** What came of it, as a person reads it. */
  done(result: ResultOf<T>): string;
}

export type OperationRequest<T extends OperationType = OperationType> = RequestedOperation<T> & Startable;

/** The one way to start an operation: as its request says, for whoever asks. */
export function operationRequest<T extends OperationType>(asked: RequestedOperation<T>): OperationRequest<T> {
  // After a dot stands which run of a workflow is meant; a backup, whose name is one, may be in the id.
  const request = { ...asked, id: asked.id.replaceAll('.', '-') };
  return {
    ...request,
    start: async (client, asker, wish) => {
      await request.provide?.();
      const { startWorkflow } = await import('./start.ts');
      return startWorkflow(client, request, asker, wish);
    },
  };
}
