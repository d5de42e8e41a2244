/** What the zone watch remembers of its repairs. It only delays the next attempt and chooses its step, and never ends them. */
import { z } from 'zod';
import { DAY, HOUR, MINUTE } from '../../durations.ts';
import type { AutomaticRepair } from '../../automatic-repair.ts';
import type { DownMachine } from '../state/witnesses.ts';

/** An operation that the zone watch wants for a machine. */
export interface Repair {
  readonly off: DownMachine;
  /** `register` finishes a border's replacement, and `rejoin` a director's. */
  readonly step: 'restart' | 'replace' | 'register' | 'rejoin' | 'restore';
  /** Why the operation asks for an approval, if it does. */
  readonly doubt?: string | undefined;
  /** Whether it counts toward the daily limit. A restart does not, nor does filling a slot that a repair has left empty. */
  readonly counts?: boolean;
  readonly facts: AutomaticRepair;
}

const attemptsSchema = z.object({
  /** The instance that `restart` and `isCounted` are about. */
  instanceId: z.string(),
  shortages: z.number().default(0),
  misses: z.number().default(0),
  /** No repair starts before this time, and no question before `nextQuestionAt`. */
  nextAt: z.number().default(0),
  nextQuestionAt: z.number().default(0),
  /** A retirement waits for this time too. It delays no repair. */
  nextRetirementAt: z.number().default(0),
  restart: z
    .object({
      at: z.number(),
      result: z.enum(['worked', 'no help', 'no capacity']),
      /** Set if the restart before it was no help either. */
      isRepeat: z.boolean().optional(),
      /** Set if it has carried out a retirement, and so says nothing about the machine's health. */
      isPlanned: z.boolean().optional(),
    })
    .optional(),
  isCounted: z.boolean().optional(),
  error: z.string().optional(),
});
export type Attempts = z.output<typeof attemptsSchema>;

export const repairMemorySchema = z.object({
  /** By machine name. */
  attempts: z.record(z.string(), attemptsSchema).default({}),
  /** When machines were replaced, and when retirements were carried out, ISO 8601. */
  done: z.array(z.string()).default([]),
  retired: z.array(z.string()).default([]),
  /** When the watch last started a restore without asking, ISO 8601. */
  restoredAt: z.string().optional(),
  /** See `lasting-facts.ts`. */
  worksSince: z.record(z.string(), z.number()).default({}),
  supersededSince: z.record(z.string(), z.number()).default({}),
});
export type RepairMemory = z.output<typeof repairMemorySchema>;

/** The second argument of a continued zone watch. */
export const carriedSchema = repairMemorySchema.extend({
  troubleSince: z.string().optional(),
  outageSince: z.string().optional(),
});
export type Carried = z.output<typeof carriedSchema>;

/** How long both watches wait after `failures` earlier failures of the same repair. */
export const repairBackoffMs = (failures: number): number => Math.min(5 * MINUTE, 5_000 * 3 ** failures);

/** A repair launches what has worked before. That image may be gone, so every third attempt takes the recorded settings. */
export const launchSettings = (misses: number): { readonly provenSettings?: true } =>
  misses % 3 < 2 ? { provenSettings: true } : {};

/** A new machine that hangs must not hold up the next attempt for long. A slow one gets more time at each attempt. */
export const machineGiveUpMs = (misses: number): number =>
  Math.min(30 * MINUTE, 6 * MINUTE * 1.5 ** Math.max(0, misses - 1));

export const QUESTION_MS = HOUR;
export const QUESTION_BETWEEN_STARTS_MS = 10 * MINUTE;

/** How long the result of a restart decides the next step. After that, the machine is restarted again. */
export const RESTART_MEMORY_MS = HOUR;

/** The failures of a slot count on across its instances. */
export function attemptsOf(
  { attempts }: RepairMemory,
  { machine, instanceId }: Pick<DownMachine, 'machine' | 'instanceId'>,
): Attempts {
  const known = attempts[machine] ?? attemptsSchema.parse({ instanceId });
  return known.instanceId === instanceId
    ? known
    : { ...known, instanceId, restart: undefined, isCounted: undefined };
}

export const withinADay = (times: readonly string[], now: number): string[] =>
  times.filter((at) => now - Date.parse(at) < DAY);

export interface RepairOutcome {
  /**
   * `withdrawn`: the watch has ended it. `not run`: it found nothing to do, was preempted, or could not start.
   * `no help`: the machine cannot be started, or does not come up.
   */
  readonly result:
    'done' | 'withdrawn' | 'not run' | 'aborted by a user' | 'no capacity' | 'no help' | 'failed';
  readonly error?: string;
}

export function withOutcome(
  memory: RepairMemory,
  repair: Repair,
  outcome: RepairOutcome,
  now: number,
): RepairMemory {
  if (outcome.result === 'withdrawn') return memory;
  const before = attemptsOf(memory, repair.off);
  const hasRun = outcome.result !== 'not run' && repair.doubt === undefined;
  const counts = hasRun && repair.counts === true && !before.isCounted;
  const budget = repair.facts.isRetirement ? 'retired' : 'done';
  const at = new Date(now).toISOString();
  const after = { ...attemptsAfter(before, repair, outcome, now), isCounted: counts || before.isCounted };
  return {
    ...memory,
    attempts: { ...memory.attempts, [repair.off.machine]: after },
    ...(counts && { [budget]: [...withinADay(memory[budget], now), at] }),
    ...(hasRun && repair.step === 'restore' && { restoredAt: at }),
  };
}

function attemptsAfter(
  before: Attempts,
  { step, doubt, facts }: Repair,
  { result, error }: RepairOutcome,
  now: number,
): Attempts {
  const isRestart = step === 'restart';
  if (result === 'done') {
    const restart = isRestart
      ? ({ at: now, result: 'worked', isPlanned: facts.isRetirement } as const)
      : undefined;
    return attemptsSchema.parse({ instanceId: before.instanceId, restart });
  }
  const failed = {
    ...before,
    shortages: before.shortages + Number(result === 'no capacity'),
    misses:
      before.misses +
      Number(!isRestart && doubt === undefined && (result === 'failed' || result === 'no help')),
    nextAt: now + repairBackoffMs(before.shortages + before.misses + 1),
    error: result === 'not run' || doubt !== undefined ? before.error : error,
  };
  if (doubt !== undefined)
    return { ...failed, nextQuestionAt: Math.max(before.nextQuestionAt, failed.nextAt) };
  // A retirement has days, and its drain disturbs workloads.
  if (facts.isRetirement && (!isRestart || result === 'aborted by a user'))
    return { ...before, shortages: failed.shortages, misses: failed.misses, nextRetirementAt: now + HOUR };
  // A user who aborts a repair gets time for another plan.
  if (result === 'aborted by a user') return { ...failed, nextAt: now + HOUR };
  if (isRestart && result === 'no help') {
    const isRepeat = before.restart?.result === result && now - before.restart.at < RESTART_MEMORY_MS;
    // The next step is another one, unless EC2 has refused to start a machine that nothing can replace.
    return { ...failed, nextAt: isRepeat ? now + 2 * MINUTE : now, restart: { at: now, result, isRepeat } };
  }
  if (isRestart && result === 'no capacity') return { ...failed, restart: { at: now, result } };
  if (isRestart || result === 'not run') return { ...failed, nextAt: now + MINUTE };
  // If neither finds capacity, a start and a replacement take turns.
  return before.restart?.result === 'no capacity' ? { ...failed, restart: undefined } : failed;
}

/** A question that a user rejects is not repeated before it would have expired. */
export const withQuestionAsked = (
  memory: RepairMemory,
  { off }: Repair,
  nextQuestionAt: number,
): RepairMemory => ({
  ...memory,
  attempts: { ...memory.attempts, [off.machine]: { ...attemptsOf(memory, off), nextQuestionAt } },
});

/** Forgets the machines that work again, except for a recent restart. */
export function withoutRecovered(
  memory: RepairMemory,
  troubled: readonly string[],
  now: number,
): RepairMemory {
  const kept = Object.entries(memory.attempts).flatMap(([machine, one]) => {
    if (troubled.includes(machine)) return [[machine, one] as const];
    if (one.restart === undefined || now - one.restart.at >= RESTART_MEMORY_MS) return [];
    const restart = { at: one.restart.at, result: 'worked', isPlanned: one.restart.isPlanned };
    return [[machine, attemptsSchema.parse({ instanceId: one.instanceId, restart })] as const];
  });
  return { ...memory, attempts: Object.fromEntries(kept) };
}
