import { z } from 'zod';
import type { LockScopeInput } from '../lock/scope.ts';

/** The input fields that all operations share. Fields may be added, but never repurposed. */
export const operationInput = z.strictObject({
  /** Who started the operation: `alice@example.com`, `slack:U123`, `schedule:nightly`. */
  actor: z.string().min(1),
  /** The actor's display name, if the actor is an id. */
  actorName: z.string().min(1).optional(),
  reason: z.string().default(''),
  environment: z.string().min(1),
  /** How long an open question waits before its default is taken, milliseconds. */
  questionDeadlineMs: z
    .number()
    .int()
    .positive()
    .default(24 * 3_600_000),
  /** What to do when a step fails. Default: ask the user. */
  onFailure: z.enum(['ask', 'roll-back', 'keep']).default('ask'),
  /** Whether to queue or to fail at once while another operation holds the zone lock. */
  whenHeld: z.enum(['wait', 'refuse']).default('wait'),
  /** Set only at continue-as-new: the number of earlier runs, and a reference to the state that the last one stored. */
  earlier: z
    .strictObject({
      runs: z.number().int().min(1),
      pages: z.number().int().min(1),
      sha256: z.string(),
      startedAt: z.iso.datetime(),
    })
    .optional(),
  /** The hash of the plan that the actor approved. If it is absent, the operation asks for approval. */
  approvedPlan: z.string().optional(),
  /** Why a child operation asks for its own approval instead of relying on its parent's. */
  doubt: z.string().max(300).optional(),
  /** The proof of who starts the operation. An approval policy requires it, and `actor.verify` checks its shape. */
  proof: z.unknown().optional(),
});
export type OperationInput = z.infer<typeof operationInput>;

/** The memo field in which a client passes the text of its plan to the user who is asked to approve it. */
export const STARTERS_PLAN_MEMO = 'plan';

/** True if the actor is a schedule, such as `schedule:nightly`. */
export const isStartedBySchedule = (actor: string): boolean => actor.startsWith('schedule:');

/** Returns the actor name of the ZoneWatch workflow, which starts operations that a user has authorized in advance. */
export const zoneWatchInitiatorName = (zone: string): string => `watch:${zone}`;
export const isStartedByZoneWatch = (actor: string): boolean => actor.startsWith(zoneWatchInitiatorName(''));

/** The input fields that all operations on an existing zone share. */
export const zoneOperationInput = operationInput.extend({
  zone: z.string().min(1),
  /** The zone store. */
  bucket: z.string().min(3),
});

/** The total time limit that a schedule gives its operation. It is shorter than the schedule's interval. */
export const timeLimitMsSchema = z.number().int().min(60_000);

export type InputSchema = z.ZodType<OperationInput & LockScopeInput>;

/** The definition of an operation. The operation runtime enforces it, and the reference page is generated from it. */
export interface OperationDefinition<S extends InputSchema = InputSchema> {
  readonly summary: string;
  /** What the operation locks. `services` locks the services named in its input, or all of them. See also `WORKER_JOIN_SCOPE`. */
  readonly conflicts: 'zone' | 'services' | 'nothing';
  /** Whether a second request with the same workflow id shares the running operation or is refused. */
  readonly again: 'shares' | 'refused';
  readonly startedBy: readonly ('person' | 'schedule' | 'watch')[];
  /** True if nothing changes until a user has approved the plan. */
  readonly approval: boolean;
  /** What happens after a failed step if no user answers before the deadline. */
  readonly onFailure: 'roll-back' | 'keep';
  /** The operation is not confined to the zones that its input names. */
  readonly everyZone?: true;
  /** Operation types whose work it does as well. If one of them needs a second person, so does this one. */
  readonly includes?: readonly string[];
  /** Operation types that can have the same effect. They need a second person's approval whenever this operation does. */
  readonly alsoDoneBy?: readonly string[];
  /**
   * The arguments and options of its CLI command, in camel case. Every front end starts the operation with these, and so can
   * `temporal workflow start`. They are a public interface: keys may be added, but never repurposed.
   */
  readonly shortInput: z.ZodObject;
  /**
   * The input schema. The workflow validates its input itself, because schedules and the Temporal UI bypass the
   * clients.
   */
  readonly input: S;
}

/** What the approval policy needs to know about an operation. */
export type OperationTraits = Pick<OperationDefinition, 'approval' | 'everyZone' | 'includes' | 'alsoDoneBy'>;
