/** What the watch of a zone remembers, and says of itself. */
import { ApplicationFailure, setCurrentDetails, upsertMemo, workflowInfo } from '@temporalio/workflow';
import { z } from 'zod';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { watchRulesSchema, type Watched } from '../../domain/zone/operations/watch.ts';
import { machineOffSchema, stateText } from '../../domain/zone/state/witnesses.ts';
import { escapeMarkdown } from '../../domain/text/markdown.ts';

const watchInput = watchRulesSchema.extend({
  zone: z.string().min(1),
  environment: z.string().min(1),
  bucket: z.string().min(3),
  /** Who has said, once and for all, that machines that are off may be replaced. */
  approvedBy: z.string().min(1),
  /** What the run before leaves to this one. */
  createdAt: z.string().optional(),
  off: z.array(machineOffSchema).default([]),
  done: z.array(z.iso.datetime()).default([]),
  failed: z.record(z.string(), z.string()).default({}),
  /** The instance that people were asked about. */
  asked: z.string().optional(),
  /** When it has had the zone compared with its manifest, milliseconds since 1970. */
  comparedAt: z.number().optional(),
});
export type WatchState = z.output<typeof watchInput>;

/** A workflow that throws anything else would begin its first task again and again. */
export function parsed(raw: unknown): WatchState {
  try {
    return parse(watchInput, raw, 'the input of ZoneWatch');
  } catch (error) {
    if (!(error instanceof InvalidInput)) throw error;
    throw ApplicationFailure.nonRetryable(error.message, error.type);
  }
}

export const watchedOf = (
  { approvedBy, afterMs, most, off, done, failed }: WatchState,
  because: string | undefined,
  unhealthy?: string,
): Watched => ({
  approvedBy,
  afterMs,
  most,
  off,
  done,
  failed,
  ...(because === undefined ? {} : { because }),
  ...(unhealthy === undefined ? {} : { unhealthy }),
});

export function say(watched: Watched): void {
  upsertMemo({ watch: watched });
  show(watched);
}

/** Writes the memo only where it changes. A new run has that of the one before, and none of its details. */
export function sayNews(watched: Watched): void {
  if (JSON.stringify(workflowInfo().memo?.['watch']) === JSON.stringify(watched)) show(watched);
  else say(watched);
}

/** In the Temporal UI. */
function show({ off, failed, because, unhealthy }: Watched): void {
  const lines = off.map((one) => {
    const why = failed[one.instanceId];
    return `- ${one.machine} is ${stateText(one)}${why === undefined ? '' : `, and was not replaced: ${escapeMarkdown(why)}`}`;
  });
  const notes = [because, unhealthy].flatMap((note) => (note ? [escapeMarkdown(note)] : []));
  setCurrentDetails([...lines, ...notes].join('\n') || 'all machines are on');
}
