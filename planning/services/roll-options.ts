import { parse } from '../../domain/input/parse.ts';
import type { ParsedShortInput } from '../../domain/operations.ts';
import { rollOptionsSchema, type RollOptions } from '../../domain/services/spec/roll-options.ts';
import { parseDurationOrZeroMs } from '../input/duration.ts';
import { defined, durationMs } from '../input/short-input.ts';

/** Rollout settings as given on the command line. Durations are in milliseconds. */
export interface RollFlags {
  readonly batch?: number | string;
  /** How long the new instances must stay healthy before the roll is committed. */
  readonly soak?: number;
  /** How long the roll waits at any one stage, e.g. for instances to become healthy, before it gives up. */
  readonly giveUp?: number;
  /** Leaves out the checks of a release. */
  readonly rollback?: true;
  /** If the service is already being rolled: `queue` waits for that roll, `supersede` aborts it first. */
  readonly queue?: boolean;
  readonly supersede?: boolean;
}

/** Converts command-line flags to validated rollout settings. @throws {InvalidInput} if a flag is invalid */
export const parseRollFlags = ({ batch, soak, giveUp, rollback }: RollFlags): RollOptions =>
  parse(
    rollOptionsSchema,
    {
      ...(batch === undefined ? {} : { batch }),
      ...(rollback && { rollback }),
      ...(soak === undefined ? {} : { soakSeconds: Math.round(soak / 1_000) }),
      ...(giveUp === undefined
        ? {}
        : { giveUpSeconds: seconds(giveUp), progressSeconds: Math.min(120, seconds(giveUp)) }),
    },
    'the options',
  );

const seconds = (ms: number): number => Math.max(1, Math.round(ms / 1_000));

export const rollFlagsOf = (
  input: Pick<ParsedShortInput<'ApplyServices'>, 'batch' | 'soak' | 'giveUp'>,
  what: string,
): RollFlags =>
  defined({
    batch: input.batch,
    soak: durationMs(input, 'soak', what, parseDurationOrZeroMs),
    giveUp: durationMs(input, 'giveUp', what),
  });
