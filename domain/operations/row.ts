import { z } from 'zod';
import type { About } from '../lock/scope.ts';

/** What every operation's input begins with. A field may be added, never repurposed. */
export const operationInput = z.strictObject({
  /** Who asked: `alice@example.com`, `slack:U123`, `schedule:nightly`. */
  actor: z.string().min(1),
  /** How the actor is called, where the actor is an id. */
  actorName: z.string().min(1).optional(),
  reason: z.string().default(''),
  environment: z.string().min(1),
  /** How long an open question waits before its default is taken, milliseconds. */
  questionDeadlineMs: z
    .number()
    .int()
    .positive()
    .default(24 * 3_600_000),
  /** Decides failed steps beforehand instead of asking. */
  onFailure: z.enum(['ask', 'roll-back', 'keep']).default('ask'),
  /** What to do while another operation holds the zone: stand in line, or end at once, refused. */
  whenHeld: z.enum(['wait', 'refuse']).default('wait'),
  /** How many runs of the same operation came before, and the text that the last one left; only it can say so. */
  earlier: z
    .strictObject({
      runs: z.number().int().min(1),
      pages: z.number().int().min(1),
      sha256: z.string(),
      startedAt: z.iso.datetime(),
    })
    .optional(),
  /** Hash of the plan that the actor has seen and approved; without it the operation asks. */
  approvedPlan: z.string().optional(),
  /** Why it asks for an approval although another workflow has started it, whose own would do. */
  doubt: z.string().max(300).optional(),
});
export type OperationInput = z.infer<typeof operationInput>;

/** Actors that are schedules bear its id: `schedule:nightly`. */
export const isSchedule = (actor: string): boolean => actor.startsWith('schedule:');

/** The watch of a zone is an actor, too: it may begin what a person has allowed it once and for all. */
export const watcher = (zone: string): string => `watch:${zone}`;
export const isWatch = (actor: string): boolean => actor.startsWith(watcher(''));

/** The same for operations on a zone that is there. */
export const onZone = operationInput.extend({
  zone: z.string().min(1),
  /** The zone store. */
  bucket: z.string().min(3),
});

/** A schedule says how long its operation may take in all, milliseconds: less than its interval. */
export const limitMs = z.number().int().min(60_000);

export type InputSchema = z.ZodType<OperationInput & About>;

/** What holds for an operation, whoever starts it: the frame keeps to it, and the reference page is made from it. */
export interface OperationRow<S extends InputSchema = InputSchema> {
  readonly summary: string;
  /**
   * What it has for itself while it works, as the zone's keeper gives it: its zone, or the services that its input names,
   * and its zone where that names none.
   */
  readonly conflicts: 'zone' | 'services' | 'nothing';
  /** What becomes of a second one of the same workflow id: it shares the run of the first, or is refused. */
  readonly again: 'shares' | 'refused';
  readonly startedBy: readonly ('person' | 'schedule' | 'watch')[];
  /** True where nothing changes before a person has approved its plan. */
  readonly approval: boolean;
  /** What happens to a failed step when nobody answers in time. */
  readonly onFailure: 'roll-back' | 'keep';
  /** Its whole input: parsed by the workflow first of all, since schedules and the Temporal UI pass by the clients. */
  readonly input: S;
}
