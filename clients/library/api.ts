/**
 * The public interface of the package: everything that `import … from 'zonewright'` offers. Releases may add to it, but
 * never remove or change anything. The build ships this file as the package's type declarations, so it holds only
 * declarations and imports only `operation-types.ts`.
 */
import type { OperationInputs, OperationResults } from './operation-types.ts';

export type { OperationInputs, OperationResults };
export type { ServicesFile, ZoneFile } from './operation-types.ts';

/** The name of an operation's Temporal workflow type, such as `RollingServiceUpdate`. */
export type OperationType = keyof OperationInputs;

/** Connects to the Temporal server of a context. */
export declare function connect(options?: ConnectOptions): Promise<Zonewright>;

export interface ConnectOptions {
  /** The name of the context (default: the CLI's current context). */
  readonly context?: string | undefined;
  /** The name to record for starts and answers (default: `ZONEWRIGHT_ACTOR`, or `user@hostname`). */
  readonly actor?: string | undefined;
  /** Receives the warnings and progress messages that the CLI would print (default: they are dropped). */
  readonly onMessage?: ((message: string) => void) | undefined;
}

/** Loads the payload keys of a context, for the `dataConverter.payloadCodecs` of your own Temporal workers and clients. */
export declare function loadPayloadCodec(options?: Pick<ConnectOptions, 'context'>): Promise<PayloadCodec>;

/** Temporal's `PayloadCodec`. It changes nothing if the context has no `payloadEncryption`. */
export interface PayloadCodec {
  encode(payloads: Payload[]): Promise<Payload[]>;
  decode(payloads: Payload[]): Promise<Payload[]>;
}

export interface Payload {
  metadata?: Record<string, Uint8Array> | null;
  data?: Uint8Array | null;
}

export interface Zonewright {
  /** Makes the checks of the operation's CLI command and returns its plan. Changes nothing. */
  plan<T extends OperationType>(type: T, input: OperationInputs[T]): Promise<Plan<T>>;
  /** @param id an operation's id, or a workflow id such as `roll-zone03-web` for its latest operation */
  operation(id: string): Operation;
  /** Lists operations, newest first. */
  list(filter?: ListFilter): Promise<ListedOperation[]>;
  /** Stops following, waits for other calls in progress, and closes the connection. Operations keep running. */
  close(): Promise<void>;
}

export interface Plan<T extends OperationType = OperationType> {
  readonly type: T;
  /** The plan as the CLI prints it. The wording may change between releases. */
  readonly text: string;
  /** The operation runs only a plan with this hash. Absent if there is a `bake` or nothing to do. */
  readonly hash?: string;
  /** A warning about data that the operation deletes. */
  readonly warning?: string;
  /** True if the zone is already as the input asks. Such a plan cannot be started. */
  readonly nothingToDo: boolean;
  /** Present if an image must be baked first. Run this plan to its end, then plan the operation again. */
  readonly bake?: Plan<'BakeAmi'>;
  /** Starts the operation. This approves the plan, unless `ask` or the approval policy requires another approval. */
  start(options?: StartOptions): Promise<Operation<OperationResults[T]>>;
}

export interface StartOptions {
  /** The reason for the operation, saved in its record. */
  readonly reason?: string | undefined;
  /** Fail instead of queueing if another operation holds the zone lock. */
  readonly ifFree?: boolean | undefined;
  /** Do not approve the plan: the operation asks `approve` or `reject` before it changes anything. */
  readonly ask?: boolean | undefined;
  /** What to do when a step fails (default: `ask`). */
  readonly onFailure?: 'ask' | 'roll-back' | 'keep' | undefined;
  /** How long a question waits for an answer before its default applies, e.g. `2h` (default: `15m` for services, otherwise `24h`). */
  readonly questionDeadline?: string | undefined;
  /** Idempotency key. If the latest operation with the same workflow id has this key, it is returned instead. */
  readonly requestId?: string | undefined;
}

export interface Operation<Result = unknown> {
  /** After `start()`, an id such as `roll-zone03-web.c2ca84dc`, which never selects a later operation. */
  readonly id: string;
  /** Waits until the operation ends. A failed operation is an outcome, not an exception. */
  follow(options?: FollowOptions): Promise<Outcome<Result>>;
  /** Returns what the operation is waiting for, or how it ended. Works without a Temporal worker. */
  explain(): Promise<Status>;
  /** Answers a question with one of its choices. */
  answer(choice: string, options?: AnswerOptions): Promise<void>;
  /** Pauses the operation before its next step. */
  pause(options?: ControlOptions): Promise<void>;
  resume(options?: ControlOptions): Promise<void>;
  /** Tells the operation to stop and undo its changes. Use `follow()` to wait for that. */
  abort(options?: ControlOptions): Promise<void>;
}

export interface ControlOptions {
  /** The reason, saved in the operation's record. */
  readonly reason?: string | undefined;
}

export interface AnswerOptions extends ControlOptions {
  /** The id of the question (default: the open one). With an id, a late answer cannot apply to a later question. */
  readonly question?: string | undefined;
}

/** If a callback throws or rejects, `follow()` rejects with that error, and the operation keeps running. */
export interface FollowOptions {
  /** Stops following. The outcome is then `running`. */
  readonly signal?: AbortSignal | undefined;
  /** Called when the state or the headline of the open operation changes. */
  readonly onStatus?: ((status: Status) => unknown) | undefined;
  /** Called when a step has a new state. A state that lasts less than a second can be missed. */
  readonly onStep?: ((step: Step) => unknown) | undefined;
  /** Called once for each question. Call `answer()`, or do nothing to leave the question to a person. */
  readonly onQuestion?: ((question: Question) => unknown) | undefined;
}

export type Outcome<Result = unknown> =
  | { readonly state: 'done'; readonly result: Result }
  /** `error.type` is, for example, `Aborted`, `Declined`, `Conflict` or `GateFailed`. */
  | { readonly state: 'failed'; readonly error: { readonly type: string; readonly message: string } }
  | { readonly state: 'running' };

/** Times are ISO 8601, UTC. */
export interface Status {
  readonly type: string;
  readonly zone?: string;
  readonly actor: string;
  readonly reason: string;
  readonly startedAt: string;
  readonly state: 'running' | 'waiting' | 'blocked' | 'undoing' | 'done' | 'failed' | 'aborted';
  /** One line that says what the operation is doing, or why it failed. */
  readonly headline: string;
  readonly paused: boolean;
  readonly waits: readonly {
    readonly what: string;
    readonly since: string;
    readonly until?: string;
    /** The id of the child operation that is awaited. */
    readonly child?: string;
  }[];
  readonly question?: Question;
  /** The questions that have been answered, oldest first. */
  readonly decisions: readonly {
    readonly question: string;
    readonly choice: string;
    readonly actor: string;
    readonly reason: string;
    readonly at: string;
  }[];
  /** Task queues that the operation is waiting on and that no Temporal worker polls. */
  readonly queuesWithoutWorker: readonly string[];
}

export interface Question {
  readonly id: string;
  readonly text: string;
  readonly choices: readonly string[];
  /** The choice that applies if there is no answer by the deadline. */
  readonly default: string;
  readonly deadline: string;
  /** The plan to approve. Absent for other questions, and for a very long plan. */
  readonly plan?: string;
}

export interface Step {
  readonly id: string;
  readonly summary: string;
  /** `left` means that the step was not undone. */
  readonly state: 'running' | 'done' | 'failed' | 'undoing' | 'undone' | 'left';
  readonly error?: string;
}

export interface ListFilter {
  readonly zone?: string | undefined;
  readonly type?: OperationType | 'NodeRoll' | undefined;
  /** Also list the finished operations that Temporal still has. */
  readonly all?: boolean | undefined;
  /** The maximum number of operations (default: 100). */
  readonly limit?: number | undefined;
}

export interface ListedOperation {
  /** The id to pass to `operation()`. */
  readonly id: string;
  readonly type: string;
  readonly zone?: string;
  readonly actor?: string;
  /** A state of `Status`, or `terminated`, `cancelled` or `timed out`. */
  readonly state: string;
  readonly startedAt: string;
  readonly endedAt?: string;
}

/** The only error that the library raises. */
export declare class ZonewrightClientError extends Error {
  private constructor();
  /**
   * - `usage`: the input or the context is invalid, or `connect()` cannot reach Temporal. Nothing was started.
   * - `refused`: a conflict, a failed check, or no permission.
   * - `waiting`: no Temporal worker has picked up the request yet. It applies when one does.
   * - `failed`: anything else, such as a lost connection.
   */
  readonly type: 'usage' | 'refused' | 'waiting' | 'failed';
  /** The CLI's exit code for this type. */
  readonly exitCode: 1 | 2 | 3 | 4;
  /** What was expected, or what to do next. */
  readonly expectation: string | undefined;
  /** Each invalid value of an input. Empty for other errors. */
  readonly issues: readonly { readonly path: string; readonly expected: string }[];
}
