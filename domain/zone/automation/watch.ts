/** The settings and the status of a zone watch. Its rules are in `repairs.ts`. */
import { z } from 'zod';
import { MINUTE } from '../../durations.ts';
import { TASK_QUEUES } from '../../queues.ts';
import type { DownMachine, ScheduledMachine } from '../state/witnesses.ts';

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
  /** Why the last repair of a machine that is down has failed, by instance id. */
  readonly failed: Readonly<Record<string, string>>;
  /** Since when something has been wrong with the zone, ISO 8601. */
  readonly troubleSince?: string | undefined;
  /** Since when the zone has not answered, or has had no API, border or worker node, ISO 8601. */
  readonly outageSince?: string | undefined;
  /** The machines that EC2 is going to retire. */
  readonly retirements?: readonly PlannedRetirement[];
  /** The machines that EC2 is going to reboot or maintain. */
  readonly reboots?: readonly ScheduledMachine[];
}

export interface PlannedRetirement extends Pick<DownMachine, 'machine' | 'instanceId'> {
  /** When EC2 stops the instance, ISO 8601. */
  readonly at: string;
  /** When the watch begins to move the machine, ISO 8601. */
  readonly startsAt: string;
}
