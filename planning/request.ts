/** An operation request: the plan and input of an operation that is prepared but not yet started. */
import type { OperationType, StartInput, OperationResult } from '../domain/operations.ts';
import type { OperationInput } from '../domain/operations/definition.ts';
import type { MachinePlan } from '../domain/zone/layout/layout.ts';
import type { ZoneSpec } from '../domain/zone/spec/spec.ts';

/** The workflow input fields that are specific to an operation. The common ones, such as the actor, come at start. */
export type OperationSpecificInput<T extends OperationType> = T extends OperationType
  ? Omit<StartInput<T>, Exclude<keyof OperationInput, 'environment'>>
  : never;

/** A machine in the drawing of a plan, and what happens to it. */
export type MachineChange = readonly [
  Pick<MachinePlan, 'name' | 'subnet' | 'privateIp' | 'instanceType'>,
  'created' | 'replaced' | 'labelled' | 'deleted' | 'stays',
];

export interface OperationRequest<T extends OperationType = OperationType> {
  readonly type: T;
  /** Workflow id. */
  readonly id: string;
  /** For an apply: the workflow ids to try, in order, while `id` is in use. */
  readonly otherIds?: readonly string[];
  /** Confirmation prompt, e.g. `Remove worker-2 of zone03?`. */
  readonly question: string;
  /** The plan as lines of text. */
  readonly plan: string;
  /** Warning about data that the operation deletes or exposes. Shown before the start even if no approval is needed. */
  readonly takesAway?: string;
  /** What the operation deletes, stops or overwrites, one item a line. Slack shows it above the plan. */
  readonly destroys?: readonly string[];
  /** Hash of the plan. The operation runs only a plan with the same hash. */
  readonly hash: string;
  readonly input: OperationSpecificInput<T>;
  /** The plan as printed by `--json`. */
  readonly document: object;
  /** What a diagram of the plan shows. */
  readonly drawing?: { readonly spec: ZoneSpec; readonly machines: readonly MachineChange[] };
  /** A running operation to abort once this one has started. */
  readonly supersedes?: { readonly id: string; readonly operation: string };
  /** Set if there is nothing to do: the result to report instead of starting the operation. */
  readonly already?: OperationResult<T> | undefined;
  /** Set if an image must be baked first. `then` builds the final request from the bake's result. */
  readonly needs?: {
    readonly bake: OperationRequest<'BakeAmi'>;
    readonly then: (baked: OperationResult<'BakeAmi'>) => Promise<OperationRequest<T>>;
  };
  /** Uploads what the operation reads from the zone store. Runs just before the workflow starts. */
  provide?(): Promise<void>;
  /** Streams the logs of the operation's machines until `ended` is aborted. */
  log?(ended: AbortSignal): Promise<void>;
  /** Formats the result for the user. */
  done(result: OperationResult<T>): string;
}
