/** Runs operations, optionally disturbed, and collects their outcomes. */
import type { WorkflowHandle } from '@temporalio/client';
import { setTimeout as sleep } from 'node:timers/promises';
import { withAws } from '../../../connections/aws.ts';
import { findOperationRecord, type OperationRecord } from '../../../clients/runs/records.ts';
import { TASK_QUEUES } from '../../../domain/queues.ts';
import type { OperationType } from '../../../domain/operations.ts';
import type { Explanation, OperationProgress } from '../../../domain/explain.ts';
import type { LoggedCall } from '../../../sandbox/aws/proxy/call-log.ts';
import type { InventoryItem } from '../../../sandbox/aws/proxy/inventory.ts';
import { endState, maskRunSpecific, type EndState } from './end-state.ts';
import type { Laboratory } from './laboratory.ts';

/** How to start an operation once. */
export interface Start {
  readonly type: OperationType;
  readonly workflowId: string;
  readonly input: Readonly<Record<string, unknown>>;
  /** Run-specific names that appear in the ids and tags of its resources. */
  readonly own: readonly string[];
  /** The result fields that are the same in every run. Default: all. */
  readonly counts?: readonly string[];
  /** Delay before the workflow starts. Default: none. */
  readonly startDelayMs?: number;
}

export interface Ended {
  readonly type: OperationType;
  readonly workflowId: string;
  /** The failure's messages, innermost cause first. Absent on success. */
  readonly failure?: string;
  /** The result as JSON, with run-specific values masked. */
  readonly result: string;
  readonly record: OperationRecord | undefined;
  readonly events: number;
  readonly ms: number;
}

/** The outcome of operations that ran concurrently. */
export interface Phase {
  readonly ended: readonly Ended[];
  /** Relative to the account before the first phase. */
  readonly endState: EndState;
  readonly calls: readonly LoggedCall[];
  readonly ms: number;
}

/** Disturbs running operations. It must return when it is done or when `over` aborts. */
export type Disturb = (handles: readonly WorkflowHandle[], over: AbortSignal) => Promise<void>;

/** A run that takes longer than this is considered hung. */
const LIMIT_MS = 15 * 60_000;
/** After this long, Temporal gives a dead worker's workflow task to another worker. */
const TASK_TIMEOUT = '4 seconds';

const undisturbed: Disturb = () => Promise.resolve();

/**
 * Runs operations concurrently until all have ended.
 *
 * @param baseline the account's inventory before anything was created
 * @throws {Error} with the operation's status if one does not end in time
 */
export async function runPhase(
  lab: Laboratory,
  starts: readonly Start[],
  baseline: readonly InventoryItem[],
  disturb: Disturb = undisturbed,
): Promise<Phase> {
  const { front } = lab;
  const last = (await front.calls()).at(-1);
  const began = performance.now();
  const handles = await Promise.all(starts.map((start) => begin(lab, start)));
  const over = new AbortController();
  const all = Promise.all(
    starts.map((start, n) => waitForEnd(lab, start, handles[n] as WorkflowHandle, over.signal)),
  );
  const [ended] = await Promise.all([all.finally(() => over.abort()), disturb(handles, over.signal)]);
  const own = starts.flatMap((start) => start.own);
  return {
    ended,
    endState: endState(baseline, await front.inventory(), own),
    calls: await front.calls(last?.sequence),
    ms: performance.now() - began,
  };
}

const begin = (
  { temporal }: Laboratory,
  { type, workflowId, input, startDelayMs }: Start,
): Promise<WorkflowHandle> =>
  temporal.workflow.start(type, {
    taskQueue: TASK_QUEUES.workflows,
    workflowId,
    workflowTaskTimeout: TASK_TIMEOUT,
    ...(startDelayMs === undefined ? {} : { startDelay: startDelayMs }),
    args: [input],
  });

async function waitForEnd(
  lab: Laboratory,
  { type, own, counts }: Start,
  handle: WorkflowHandle,
  over: AbortSignal,
): Promise<Ended> {
  const began = performance.now();
  const { failure, result } = await Promise.race([outcomeOf(handle), rejectIfHung(handle, over)]);
  return {
    type,
    workflowId: handle.workflowId,
    ...(failure === undefined ? {} : { failure }),
    result: maskRunSpecific(JSON.stringify(result ?? null, counts && [...counts]), own),
    record: await recordOf(lab, handle.workflowId),
    events: (await handle.describe()).historyLength,
    ms: performance.now() - began,
  };
}

interface Outcome {
  readonly failure?: string;
  readonly result?: unknown;
}

async function outcomeOf(handle: WorkflowHandle): Promise<Outcome> {
  try {
    return { result: (await handle.result()) as unknown };
  } catch (error) {
    const messages: string[] = [];
    for (let at: unknown = error; at instanceof Error; at = at.cause) messages.unshift(at.message);
    return { failure: messages.join(' < ') };
  }
}

/** Rejects if the operation takes too long, and otherwise never settles. */
async function rejectIfHung(handle: WorkflowHandle, ended: AbortSignal): Promise<never> {
  try {
    await sleep(LIMIT_MS, undefined, { signal: ended, ref: false });
  } catch {
    return new Promise<never>(() => undefined);
  }
  throw new Error(`"${handle.workflowId}" does not end: ${await describeProgress(handle)}`);
}

/** Describes an operation's state and unfinished steps in a few lines. */
async function describeProgress(handle: WorkflowHandle): Promise<string> {
  const { headline, state } = await handle.query<Explanation>('explain');
  const { steps } = await handle.query<OperationProgress>('progress');
  const open = steps
    .filter((step) => step.state !== 'done')
    .map(({ step, state, error = '' }) => `${step} ${state} ${error}`);
  return [`${state}: ${headline}`, ...open].join('\n');
}

/** The record is the last thing that an operation writes. */
function recordOf({ context }: Laboratory, workflowId: string): Promise<OperationRecord | undefined> {
  return withAws(context, async (aws) => {
    return await findOperationRecord(aws, context.store.bucket, workflowId);
  });
}
