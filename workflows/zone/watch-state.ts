/** The ZoneWatch workflow's state, and how it is published to the workflow memo and the Temporal UI. */
import {
  ApplicationFailure,
  ParentClosePolicy,
  setCurrentDetails,
  startChild,
  upsertMemo,
  workflowInfo,
} from '@temporalio/workflow';
import { z } from 'zod';
import { DAY } from '../../domain/durations.ts';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import type { StartInput } from '../../domain/operations.ts';
import { zoneWatchInitiatorName } from '../../domain/operations/definition.ts';
import { downMachineLines, maintenanceAlerts } from '../../domain/zone/automation/watch-alerts.ts';
import { autoReplaceRulesSchema, type ZoneWatchStatus } from '../../domain/zone/automation/watch.ts';
import { downMachineSchema, type MachineStates } from '../../domain/zone/state/witnesses.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';
import { activityFailureReason } from './watch-checks.ts';

const watchInput = autoReplaceRulesSchema.extend({
  zone: z.string().min(1),
  environment: z.string().min(1),
  bucket: z.string().min(3),
  /** The user who gave the standing approval to replace machines that are down. */
  approvedBy: z.string().min(1),
  /** This and the following fields are state carried over from the previous run. */
  createdAt: z.string().optional(),
  off: z.array(downMachineSchema).default([]),
  done: z.array(z.iso.datetime()).default([]),
  failed: z.record(z.string(), z.string()).default({}),
  /** The lost director for which the watch last started a restore, and when. */
  restored: z.strictObject({ instanceId: z.string(), at: z.iso.datetime() }).optional(),
  /** Time of the last drift check, in milliseconds since the epoch. */
  comparedAt: z.number().optional(),
});
export type ZoneWatchState = z.output<typeof watchInput>;

/** An upgrade resets the watch to an input of release 0.7.0, which can hold three fields that nothing reads. */
export function parseZoneWatchState(raw: unknown): ZoneWatchState {
  const { retiring: _retiring, asked: _asked, askedAt: _askedAt, ...input } = Object(raw);
  return parseWatchInput(watchInput, input);
}

/** Parses a watch's input. Throws an `ApplicationFailure` if it is invalid; other errors would be retried forever. */
export function parseWatchInput<S extends z.ZodType>(schema: S, raw: unknown): z.output<S> {
  try {
    return parse(schema, raw, `the input of ${workflowInfo().workflowType}`);
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    throw ApplicationFailure.nonRetryable(error.message, error.type);
  }
}

export const buildZoneWatchStatus = (
  { approvedBy, afterMs, most, off, done, failed }: ZoneWatchState,
  because: string | undefined,
  unhealthy?: string,
): ZoneWatchStatus => ({
  approvedBy,
  afterMs,
  most,
  off,
  done,
  failed,
  ...(because === undefined ? {} : { because }),
  ...(unhealthy === undefined ? {} : { unhealthy }),
});

/** Publishes ZoneWatch's status, writing the memo only if it changed. A new run inherits the memo, not Current Details. */
export function publishZoneWatchStatusIfChanged(watched: ZoneWatchStatus): void {
  if (JSON.stringify(workflowInfo().memo?.['watch']) !== JSON.stringify(watched))
    upsertMemo({ watch: watched });
  show(watched);
}

/** Sets the Current Details in the Temporal UI. */
function show(watched: ZoneWatchStatus): void {
  const { because, unhealthy } = watched;
  const lines = [...downMachineLines(watched), ...maintenanceAlerts(watched).map(({ text }) => text)].map(
    (line) => `- ${escapeMarkdown(line)}`,
  );
  const notes = [because, unhealthy].flatMap((note) => (note ? [escapeMarkdown(note)] : []));
  setCurrentDetails([...lines, ...notes].join('\n') || 'all machines are running');
}

/** History length, in events, at which ZoneWatch continues as new. It is reached after about five hours. */
export const MAX_WATCH_EVENTS = 400;

export const isZoneGone = ({ createdAt }: ZoneWatchState, seen: MachineStates): boolean =>
  !seen.active || seen.createdAt !== (createdAt ?? seen.createdAt);

/** Starts a drift check once a day. Drift fails that operation, which triggers a notification. */
export async function checkDriftWhenDue(state: ZoneWatchState): Promise<ZoneWatchState> {
  const { zone, environment, bucket, comparedAt = Date.now() } = state;
  if (Date.now() - comparedAt < DAY) return { ...state, comparedAt };
  const input: StartInput<'CheckDrift'> = {
    zone,
    environment,
    bucket,
    actor: zoneWatchInitiatorName(zone),
    onFailure: 'keep',
  };
  const options = {
    workflowId: `drift-${zone}`,
    args: [input],
    parentClosePolicy: ParentClosePolicy.ABANDON,
  };
  await startChild('CheckDrift', options).catch(activityFailureReason);
  return { ...state, comparedAt: Date.now() };
}
