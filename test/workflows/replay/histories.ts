import type { Client, WorkflowExecutionInfo, WorkflowHandle } from '@temporalio/client';
import { defaultPayloadConverter } from '@temporalio/common';
import protos from '@temporalio/proto';
import { existsSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { TRACE_HEADER } from '../../../domain/tracing.ts';
import { releasedVersions } from '../../releases/pages.ts';

const { History } = protos.temporal.api.history.v1;

const root = join(import.meta.dirname, '../../..');
const folder = join(root, 'test/fixtures/histories');
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };

/** The version in `package.json`. */
export const PRESENT = version;

/** A recorded history. */
export interface Recorded {
  /** Version of zonewright that recorded it. */
  readonly release: string;
  /** `ToyZone-rolled-back`: workflow type and what happened. */
  readonly name: string;
  readonly type: string;
  /** Needed in replay to tell signals to this workflow from signals to others. */
  readonly workflowId: string;
  /** Tells the runs of one workflow apart. */
  readonly runId: string;
  readonly json: unknown;
  /** The decoded history, for the replay worker. */
  readonly history: protos.temporal.api.history.v1.History;
}

export const recordedHistories = (): Recorded[] =>
  globSync('*/*.json', { cwd: folder })
    .toSorted()
    .map((file) => {
      const name = basename(file, '.json');
      const json = JSON.parse(readFileSync(join(folder, file), 'utf8')) as { [key: string]: unknown };
      const history = History.fromObject(json);
      const started = history.events[0]?.workflowExecutionStartedEventAttributes;
      return {
        release: dirname(file),
        name,
        type: name.split('-')[0] ?? name,
        json,
        history,
        workflowId: started?.workflowId ?? '',
        runId: started?.originalExecutionRunId ?? '',
      };
    });

/** The histories that must replay. Those of the previous release only provide sample data. */
export const presentHistories = (): Recorded[] =>
  recordedHistories().filter(({ release }) => release === PRESENT);

/**
 * The first half of a history, which is what a new worker finds for a running operation. It ends with a workflow
 * task that is scheduled but not started.
 */
export function halfOf(recorded: Recorded): Recorded {
  const { events } = recorded.history;
  const asked = events.flatMap(({ workflowTaskScheduledEventAttributes }, at) =>
    workflowTaskScheduledEventAttributes ? [at] : [],
  );
  const end = asked[Math.floor(asked.length / 2)] ?? 0;
  return { ...recorded, history: History.fromObject({ events: events.slice(0, end + 1) }) };
}

/** The same history with a trace header on its start event. */
export function inTrace(recorded: Recorded): Recorded {
  const history = History.fromObject(recorded.json as object);
  const started = history.events[0]?.workflowExecutionStartedEventAttributes;
  const traceparent = `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01`;
  if (started)
    started.header = { fields: { [TRACE_HEADER]: defaultPayloadConverter.toPayload({ traceparent }) } };
  return { ...recorded, history };
}

/** @throws {Error} if the version has been released: its release page has a date, or its samples are recorded */
export function assertUnreleased(release: string = PRESENT): void {
  const hasSamples = existsSync(join(root, 'test/fixtures/releases', release));
  if (hasSamples || releasedVersions().includes(release))
    throw new Error(`Cannot record for ${release}: it has been released; raise the version in package.json`);
}

/**
 * Writes the history of an operation to `<name>.json`, one event per line, without host-specific details.
 *
 * @throws {Error} if this version has been released, because its histories must not change
 */
export function writeHistory(name: string, history: object): string {
  assertUnreleased();
  const asText = { longs: String, enums: String, bytes: String };
  const plain = History.toObject(History.fromObject(history), asText);
  const { events } = withoutTraces(plain) as { events: unknown[] };
  const lines = events.map((event) => JSON.stringify(event));
  const file = join(folder, version, `${name}.json`);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `{"events":[\n${lines.join(',\n')}\n]}\n`);
  return file;
}

export const recordHistory = async (name: string, handle: WorkflowHandle): Promise<string> =>
  writeHistory(name, await handle.fetchHistory());

/** Records the latest run of the workflow type that `name` begins with. */
export async function recordLatest(client: Client, name: string): Promise<void> {
  const [latest] = await runsOf(client, `WorkflowType = '${name.split('-')[0]}'`);
  if (latest === undefined) throw new Error(`Cannot record ${name}: no such workflow has run`);
  console.log(await recordHistory(name, latest));
}

/** The matching runs, latest first. */
export async function runsOf(client: Client, query: string): Promise<WorkflowHandle[]> {
  const found: WorkflowExecutionInfo[] = [];
  for await (const run of client.workflow.list({ query })) found.push(run);
  return found
    .toSorted((a, b) => b.startTime.getTime() - a.startTime.getTime())
    .map(({ workflowId, runId }) => client.workflow.getHandle(workflowId, runId));
}

/** Stack traces, identities and names of sticky queues hold paths and host names; replay needs none of them. */
function withoutTraces(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutTraces);
  if (typeof value !== 'object' || value === null) return value;
  if ('kind' in value && value.kind === 'TASK_QUEUE_KIND_STICKY') return { ...value, name: 'sticky' };
  if ('data' in value && typeof value.data === 'string')
    return { ...value, data: withoutCheckoutPath(value.data) };
  const kept = Object.entries(value).filter(([key]) => key !== 'stackTrace' && key !== 'identity');
  return Object.fromEntries(kept.map(([key, item]) => [key, withoutTraces(item)]));
}

/** A zone specification names its recipe by an absolute path. Takes and returns a payload's data in base64. */
function withoutCheckoutPath(data: string): string {
  const text = Buffer.from(data, 'base64').toString();
  const prefix = `${root}/examples/`;
  return text.includes(prefix)
    ? Buffer.from(text.replaceAll(prefix, '/checkout/examples/')).toString('base64')
    : data;
}
