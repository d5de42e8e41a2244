import { z } from 'zod';
import { DAY_SECONDS, instanceCountSchema } from './strategy.ts';

/** The options given when a roll is started. They override the service's `strategy`. */
export const rollOptionsSchema = z.strictObject({
  /** How many new instances to start at a time: a number or a percentage. */
  batch: instanceCountSchema.optional(),
  /** How long the new instances must stay healthy with all traffic, before the commit point. */
  soakSeconds: z.number().int().min(0).max(DAY_SECONDS).optional(),
  /** Leaves out the service's metric gate, for a zone that has no traffic yet. */
  skipGate: z.literal(true).optional(),
  /** Returns to a version that has served before: no canary, metric gate or error guard, and no soak unless given. */
  rollback: z.literal(true).optional(),
  /** Users are notified if the roll waits for one step for longer than this many seconds. */
  progressSeconds: z.number().int().min(1).default(120),
  /** A step of the roll fails after waiting this many seconds. A user, or the default answer, decides what follows. */
  giveUpSeconds: z.number().int().min(1).default(600),
});
export type RollOptions = z.output<typeof rollOptionsSchema>;
