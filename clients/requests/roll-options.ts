import { parse } from '../../domain/input/parse.ts';
import { rollOptionsSchema, type RollOptions } from '../../domain/services/plan/roll.ts';

/** How a roll goes about it, as people say it; durations in milliseconds. */
export interface RollFlags {
  readonly batch?: number | string;
  /** How long the new ones must hold out before the old are forgotten. */
  readonly soak?: number;
  /** How long each wait may take before it has failed. */
  readonly giveUp?: number;
  /** While the service is rolled already: to follow that roll, or to take it back and follow then. */
  readonly queue?: boolean;
  readonly supersede?: boolean;
}

/** @throws {InvalidInput} */
export const rollOptionsOf = ({ batch, soak, giveUp }: RollFlags): RollOptions =>
  parse(
    rollOptionsSchema,
    {
      ...(batch === undefined ? {} : { batch }),
      ...(soak === undefined ? {} : { soakSeconds: Math.round(soak / 1_000) }),
      ...(giveUp === undefined
        ? {}
        : { giveUpSeconds: seconds(giveUp), progressSeconds: Math.min(120, seconds(giveUp)) }),
    },
    'the options',
  );

const seconds = (ms: number): number => Math.max(1, Math.round(ms / 1_000));
