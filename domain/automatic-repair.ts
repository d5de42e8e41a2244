/** What the zone watch tells an operation that it starts for a machine. */
import { z } from 'zod';

const flag = z.literal(true).optional();

export const automaticRepairSchema = z.strictObject({
  /** How long a machine may be down before the next step is taken, in milliseconds. */
  afterMs: z.number().int().positive(),
  /** No other machine of its role can do the machine's work. */
  isNeeded: flag,
  /** The machine works, but EC2 is going to retire it. */
  isRetirement: flag,
  /** The machine has not come back from a restart. */
  wasRestarted: flag,
  /** The machine's health cannot be checked yet, as when etcd has no quorum even with this director. */
  isUnchecked: flag,
  /** The border has its new machine already, and only has to be registered. */
  onlyRegisters: flag,
  /** The data that the operation's question names. The approval allows deleting it. */
  deletes: z.array(z.string()).optional(),
  /** How many launches EC2 has refused for lack of capacity. Each attempt tries the next availability zone. */
  shortages: z.number().int().min(0).optional(),
  /** How many attempts have failed for another reason. Each gives the next machine more time to come up. */
  misses: z.number().int().min(0).optional(),
});
export type AutomaticRepair = z.output<typeof automaticRepairSchema>;

/** Ends an operation of a watch that still waits for its approval or for the zone lock. */
export const WITHDRAW_SIGNAL = 'withdraw';

export const WITHDRAWAL_REASON = 'the zone no longer needs it';
