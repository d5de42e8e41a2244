/** When a machine of a zone that is off is replaced without asking anybody. */
import { z } from 'zod';
import { DAY, MINUTE, duration } from '../../durations.ts';
import { QUEUES } from '../../queues.ts';
import {
  isProven,
  NO_MACHINE,
  partitionOf,
  SILENT,
  type MachineOff,
  type MachinesSeen,
} from '../state/witnesses.ts';

/** What a person allows once, for as long as the zone is watched. */
export const watchRulesSchema = z.strictObject({
  /** How long a machine must have been off, milliseconds. */
  afterMs: z
    .number()
    .int()
    .positive()
    .default(5 * MINUTE),
  /** Replacements within a day; more need a person. */
  most: z.number().int().min(1).default(3),
});
export type WatchRules = z.output<typeof watchRulesSchema>;

/** Who allows what. */
export type StandingApproval = WatchRules & { readonly approvedBy: string };
export const approvalOf = ({ approvedBy, afterMs, most }: StandingApproval): StandingApproval => ({
  approvedBy,
  afterMs,
  most,
});

/** Carries on since when each is off. @param at ISO 8601 */
export const stillOff = (
  before: readonly MachineOff[],
  { off: now }: Pick<MachinesSeen, 'off'>,
  at: string,
): MachineOff[] =>
  now.map((one) => ({
    ...one,
    since: before.find(({ instanceId }) => instanceId === one.instanceId)?.since ?? at,
  }));

export interface Judgement {
  readonly replace?: MachineOff;
  /** Whether it is replaced all the same is for a person to say. */
  readonly ask?: MachineOff;
  /** Why a machine that is off is left to people. */
  readonly because?: string;
  /** When to judge again though nothing has changed, milliseconds. */
  readonly againMs?: number;
}

interface Judged extends Pick<MachinesSeen, 'machines' | 'names'> {
  readonly off: readonly MachineOff[];
  /** No API server is reached: who is silent then may only be cut off. */
  readonly isBlind?: boolean;
}

/**
 * Which machine is to be replaced now, if any.
 *
 * @param done when machines were replaced, ISO 8601
 * @param failed why machines could not be replaced, by their instance: people have to look at them
 */
export function judge(
  { afterMs, most }: WatchRules,
  seen: Judged,
  { done, failed }: { readonly done: readonly string[]; readonly failed: Readonly<Record<string, string>> },
  now: number,
): Judgement {
  const found = seen.off;
  const [first] = found
    .filter(isProven)
    .filter(({ instanceId, state }) => failed[instanceId] === undefined && state !== NO_MACHINE)
    .toSorted((a, b) => a.since.localeCompare(b.since));
  const waiting = found.find(({ state }) => state === NO_MACHINE);
  if (first === undefined && waiting !== undefined)
    return { because: `"zonewright node replace" gives ${waiting.machine} another machine` };
  if (first === undefined)
    return found.every(isProven)
      ? {}
      : { because: 'a machine that runs is replaced by the word of two witnesses' };
  const leftMs = Date.parse(first.since) + afterMs - now;
  const isCutOff = seen.isBlind === true && first.state === SILENT;
  const partition =
    partitionOf(seen) ?? (isCutOff ? 'no API server is reached, so it may only be cut off' : undefined);
  if (partition !== undefined)
    return { because: partition, ...(leftMs > 0 ? { againMs: leftMs } : { ask: first }) };
  const recent = done.filter((at) => now - Date.parse(at) < DAY);
  if (recent.length >= most) {
    const [oldest = ''] = recent.toSorted();
    const againMs = Date.parse(oldest) + DAY - now;
    return { because: `${recent.length} machines were replaced within a day`, againMs };
  }
  if (leftMs <= 0) return { replace: first };
  return {
    because: `${first.machine} is replaced once it has been off for ${duration(afterMs)}`,
    againMs: leftMs,
  };
}

/** `watches/<zone>.json` of the zone store: what a watch is begun with, also where Temporal has forgotten it. */
export const keptWatchSchema = z.object({
  ...watchRulesSchema.shape,
  zone: z.string().min(1),
  environment: z.string().min(1),
  bucket: z.string().min(3),
  /** Who lets machines be replaced without being asked. */
  approvedBy: z.string().min(1),
  /** Of the zone: by it another one of its name is told from it. */
  createdAt: z.iso.datetime(),
});
export type KeptWatch = z.output<typeof keptWatchSchema>;

/** The text that the zone store keeps. */
export const watchText = (watch: KeptWatch): string => JSON.stringify({ format: 1, ...watch });

export const watchKey = (zone: string): string => `watches/${zone}.json`;

/** As Temporal is asked for it: in the place of one that is there. */
export const watchOptions = (watch: KeptWatch) => ({
  taskQueue: QUEUES.workflows,
  workflowId: watchId(watch.zone),
  workflowIdConflictPolicy: 'TERMINATE_EXISTING' as const,
  staticSummary: `Replace machines of ${watch.zone} that are off`,
  args: [watch],
});

export const watchId = (zone: string): string => `watch-${zone}`;
export const WATCH_TYPE = 'ZoneWatch';

/** What a watch says of itself, in its memo. */
export interface Watched extends StandingApproval {
  readonly off: readonly MachineOff[];
  readonly because?: string;
  /** The first that is wrong, in the order of `zone health`. */
  readonly unhealthy?: string;
  /** When it has replaced machines, ISO 8601. */
  readonly done: readonly string[];
  readonly failed: Readonly<Record<string, string>>;
}
