/** Logic of the ZoneWatch workflow: decides when a stopped or unresponsive machine is replaced automatically. */
import { z } from 'zod';
import { DAY, MINUTE, formatDuration } from '../../durations.ts';
import { TASK_QUEUES } from '../../queues.ts';
import {
  isConfirmedDown,
  NO_INSTANCE_STATE,
  outageReason,
  UNRESPONSIVE_STATE,
  type DownMachine,
  type MachineStates,
  isSoleAndImpaired,
} from '../state/witnesses.ts';

/** The limits that a user approves once for all automatic replacements. */
export const autoReplaceRulesSchema = z.strictObject({
  /** How long a machine must be down before it is replaced, in milliseconds. */
  afterMs: z
    .number()
    .int()
    .positive()
    .default(5 * MINUTE),
  /** Maximum number of automatic replacements in 24 hours. */
  most: z.number().int().min(1).default(3),
});
export type AutoReplaceRules = z.output<typeof autoReplaceRulesSchema>;

/** The limits on automatic machine replacement, and the user who approved them. */
export type AutoReplaceApproval = AutoReplaceRules & { readonly approvedBy: string };
export const pickAutoReplaceApproval = ({
  approvedBy,
  afterMs,
  most,
}: AutoReplaceApproval): AutoReplaceApproval => ({
  approvedBy,
  afterMs,
  most,
});

/**
 * The machines that are down now, each with the time when it was first seen down.
 *
 * @param at the current time, ISO 8601
 */
export const mergeDownMachineObservations = (
  before: readonly DownMachine[],
  { off: now }: Pick<MachineStates, 'off'>,
  at: string,
): DownMachine[] =>
  now.map((one) => ({
    ...one,
    since: before.find(({ instanceId }) => instanceId === one.instanceId)?.since ?? at,
  }));

export interface ReplacementDecision {
  readonly replace?: DownMachine;
  /** A down machine whose replacement needs a user's approval. */
  readonly ask?: DownMachine;
  /** Why a machine that is down is not replaced automatically now. */
  readonly because?: string;
  /** When to evaluate the decision again even if nothing changes, in milliseconds from now. */
  readonly againMs?: number;
}

interface Observation extends Pick<MachineStates, 'machines' | 'names' | 'lostDirector' | 'retiring'> {
  readonly off: readonly DownMachine[];
  /**
   * True if no API server is reachable. An unresponsive machine might then be healthy but behind a network partition.
   */
  readonly isBlind?: boolean;
}

/**
 * Decides which machine to replace now, if any.
 *
 * Do not change the `because` texts: the ZoneWatch workflow compares them with its memo during replay. `rewordForDisplay`
 * rewords them for users.
 *
 * @param done the times of earlier replacements, ISO 8601
 * @param failed errors of failed replacements, by instance id; these machines are left to an operator
 */
export function decideReplacement(
  { afterMs, most }: AutoReplaceRules,
  seen: Observation,
  { done, failed }: { readonly done: readonly string[]; readonly failed: Readonly<Record<string, string>> },
  now: number,
): ReplacementDecision {
  const found = seen.off;
  const candidates = found
    .filter(isConfirmedDown)
    .filter(({ instanceId, state }) => failed[instanceId] === undefined && state !== NO_INSTANCE_STATE)
    .toSorted((a, b) => a.since.localeCompare(b.since));
  // A retirement is days away, so it waits until the rest of the zone works.
  const retiring = seen.retiring?.find(({ instanceId }) => failed[instanceId] === undefined);
  if (retiring && found.length === 0 && !seen.isBlind)
    candidates.push({ ...retiring, since: new Date(now - afterMs).toISOString() });
  // No other machine can be replaced while the zone has no director.
  const first = candidates.find(({ instanceId }) => instanceId === seen.lostDirector) ?? candidates[0];
  const waiting = found.find(({ state }) => state === NO_INSTANCE_STATE);
  if (first === undefined && waiting !== undefined)
    return { because: `"zonewright node replace" gives ${waiting.machine} another machine` };
  if (first === undefined)
    return found.every(isConfirmedDown)
      ? {}
      : { because: 'a machine that runs is replaced by the word of two witnesses' };
  const leftMs = Date.parse(first.since) + afterMs - now;
  const isCutOff = seen.isBlind === true && first.state === UNRESPONSIVE_STATE && !isSoleAndImpaired(first);
  const partition =
    outageReason(seen) ?? (isCutOff ? 'no API server is reached, so it may only be cut off' : undefined);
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
    because: `${first.machine} is replaced once it has been off for ${formatDuration(afterMs)}`,
    againMs: leftMs,
  };
}

/**
 * The input of a ZoneWatch workflow. It is saved as `watches/<zone>.json` in the zone store, in case Temporal loses its
 * data.
 */
export const storedZoneWatchInputSchema = z.object({
  ...autoReplaceRulesSchema.shape,
  zone: z.string().min(1),
  environment: z.string().min(1),
  bucket: z.string().min(3),
  /** The user who approved automatic replacements. */
  approvedBy: z.string().min(1),
  /** When the zone was created. This timestamp distinguishes the zone from an earlier one with the same name. */
  createdAt: z.iso.datetime(),
});
export type StoredZoneWatchInput = z.output<typeof storedZoneWatchInputSchema>;

/** Serializes the input of a ZoneWatch workflow for the zone store. */
export const serializeZoneWatch = (watch: StoredZoneWatchInput): string =>
  JSON.stringify({ format: 1, ...watch });

export const zoneWatchStoreKey = (zone: string): string => `watches/${zone}.json`;

/** Returns the Temporal options for starting a ZoneWatch workflow. Starting one terminates the zone's previous one. */
export const zoneWatchStartOptions = (watch: StoredZoneWatchInput) => ({
  taskQueue: TASK_QUEUES.workflows,
  workflowId: zoneWatchWorkflowId(watch.zone),
  workflowIdConflictPolicy: 'TERMINATE_EXISTING' as const,
  staticSummary: `Replace machines of ${watch.zone} that are off`,
  args: [watch],
});

export const zoneWatchWorkflowId = (zone: string): string => `watch-${zone}`;
export const ZONE_WATCH_WORKFLOW_TYPE = 'ZoneWatch';

/** The status that the ZoneWatch workflow publishes in its memo. */
export interface ZoneWatchStatus extends AutoReplaceApproval {
  readonly off: readonly DownMachine[];
  readonly because?: string;
  /** The zone's first health problem, in the order in which `zone health` lists them. */
  readonly unhealthy?: string;
  /** The times of past automatic replacements, ISO 8601. */
  readonly done: readonly string[];
  readonly failed: Readonly<Record<string, string>>;
}
