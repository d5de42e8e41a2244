/** Reads operation records from the zone store. Records outlive Temporal's retention period. */
import { ListObjectsV2Command, paginateListObjectsV2 } from '@aws-sdk/client-s3';
import { z } from 'zod';
import type { OperationActors, RecordedActor } from '../../domain/approvals/actors.ts';
import { DAY, MINUTE } from '../../domain/durations.ts';
import type { AnsweredQuestion, Explanation, StepView } from '../../domain/explain.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { listObjects, readDocument } from '../../connections/zone-store.ts';
import { parseOperationName } from '../../planning/runs/describe.ts';
import type { OperationSummary } from '../../planning/runs/operations.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import {
  OPERATION_INDEX_FOLDER,
  operationIndexStart,
  parseOperationIndexKey,
} from '../../domain/store/operation-index.ts';
import {
  isOperationRecordKey,
  operationFolder,
  OPERATIONS_FOLDER,
} from '../../domain/store/operation-text.ts';
import { warnUnreadableDocument } from '../unreadable.ts';

export const operationRecordSchema = z.looseObject({
  /** Workflow id and the last eight characters of its first run's id. */
  operation: z.string(),
  workflowId: z.string(),
  type: z.string(),
  input: z.looseObject({
    actor: z.string().default('somebody'),
    reason: z.string().default(''),
    zone: z.string().optional(),
  }),
  /** Whether the identity of `input.actor` was verified. Absent in records of 0.2.0 and earlier, as is `approvedBy`. */
  verified: z.boolean().optional(),
  approvedBy: z
    .looseObject({ actor: z.string(), actorName: z.string().exactOptional(), verified: z.boolean() })
    .optional(),
  startedAt: z.string(),
  endedAt: z.string().optional(),
  outcome: z.string().optional(),
  error: z.string().optional(),
  decisions: z
    .array(z.custom<AnsweredQuestion>((one) => typeof one === 'object' && one !== null))
    .default([]),
  steps: z.array(z.custom<StepView>((step) => typeof step === 'object' && step !== null && 'step' in step)),
});
export type OperationRecord = z.output<typeof operationRecordSchema>;

/** Number of records to read concurrently. */
const READ_CONCURRENCY = 16;
/**
 * How far back the index is used: a day, and a margin for `--since 1d`. During an upgrade or after a rollback, workers
 * of an earlier release write records without index entries. Temporal still lists those operations for at least a day.
 */
const INDEX_WINDOW_MS = DAY + 5 * MINUTE;

type Store = Pick<AwsClients, 's3'>;

export interface OperationRecordFilter {
  /** Skip operations that are known to have ended before this time, without reading their records. */
  readonly since?: Date | undefined;
  /** Names of operations to skip. */
  readonly except?: ReadonlySet<string>;
  /** Only this operation: a workflow id, optionally with a run suffix. */
  readonly name?: string;
  /** Only operations whose id starts with this, such as those of one schedule. */
  readonly idPrefix?: string;
}

interface RecordLocation {
  readonly operation: string;
  readonly key: string;
  /** When the operation ended or the record was written, in milliseconds since the epoch. */
  readonly at: number;
}

/** Lists the records of operations whose name has a prefix. It takes a request for every 1,000 objects in their folders. */
async function listRecords(
  aws: Store,
  bucket: string,
  prefix: string,
  since: Date | undefined,
): Promise<RecordLocation[]> {
  return (await listObjects(aws, bucket, OPERATIONS_FOLDER + prefix))
    .filter(
      ({ key, modifiedAt }) => isOperationRecordKey(key) && (since === undefined || modifiedAt >= since),
    )
    .map(({ key, modifiedAt }) => ({
      operation: key.slice(OPERATIONS_FOLDER.length, key.lastIndexOf('/')),
      key,
      at: modifiedAt.getTime(),
    }));
}

/** True if the time is recent, and the workers were already writing the index then. */
async function indexCovers({ s3 }: Store, Bucket: string, since: Date): Promise<boolean> {
  if (since.getTime() < Date.now() - INDEX_WINDOW_MS) return false;
  // Several entries, because clean-up can add one for an operation that was terminated long ago.
  const oldest = new ListObjectsV2Command({ Bucket, Prefix: OPERATION_INDEX_FOLDER, MaxKeys: 100 });
  const { Contents = [] } = await s3.send(oldest);
  return Contents.some(({ LastModified }) => LastModified !== undefined && LastModified < since);
}

/** Lists the records of the operations that ended at or after a time, however many older ones there are. */
async function listIndexedRecords({ s3 }: Store, Bucket: string, since: Date): Promise<RecordLocation[]> {
  const found: RecordLocation[] = [];
  const range = { Bucket, Prefix: OPERATION_INDEX_FOLDER, StartAfter: operationIndexStart(since) };
  for await (const { Contents = [] } of paginateListObjectsV2({ client: s3 }, range))
    for (const { operation, number, endedAt } of Contents.flatMap(
      ({ Key = '' }) => parseOperationIndexKey(Key) ?? [],
    ))
      found.push({ operation, key: `${operationFolder(operation)}${number}.json`, at: endedAt.getTime() });
  return found;
}

/** Lazily yields the latest record of each operation, newest operation first. */
export async function* readOperationRecords(
  aws: Store,
  bucket: string,
  { since, except, name, idPrefix = '' }: OperationRecordFilter,
): AsyncGenerator<OperationRecord> {
  const { workflowId, run } = parseOperationName(name ?? '');
  const prefix = name === undefined ? idPrefix : `${workflowId}.${run === undefined ? '' : `${run}/`}`;
  const found =
    prefix === '' && since !== undefined && (await indexCovers(aws, bucket, since))
      ? await listIndexedRecords(aws, bucket, since)
      : await listRecords(aws, bucket, prefix, since);
  const latest = new Map<string, RecordLocation>();
  for (const one of found)
    if (except?.has(one.operation) !== true && (latest.get(one.operation)?.at ?? 0) <= one.at)
      latest.set(one.operation, one);
  // A caller that asks for one operation must not get an older run in place of an unreadable record.
  const onUnreadable = name === undefined ? warnUnreadableDocument : undefined;
  const newest = [...latest.values()].toSorted((a, b) => b.at - a.at);
  for (let at = 0; at < newest.length; at += READ_CONCURRENCY) {
    const batch = newest.slice(at, at + READ_CONCURRENCY);
    const read = await Promise.all(
      batch.map(({ key }) =>
        skipUnreadable(readDocument(aws, { bucket, key }, operationRecordSchema, 'record'), onUnreadable),
      ),
    );
    // The prefix also matches longer workflow ids that start with this id and a dot.
    for (const one of read) if (one && (name === undefined || one.workflowId === workflowId)) yield one;
  }
}

/** Returns the latest record for a workflow id, or for one run if the name has a run suffix. */
export async function findOperationRecord(
  aws: Store,
  bucket: string,
  name: string,
): Promise<OperationRecord | undefined> {
  for await (const record of readOperationRecords(aws, bucket, { name })) return record;
  return undefined;
}

/** Returns a record's outcome as `op list` shows it. A failure is `failed`, whether or not it was rolled back. */
const stateOf = ({ outcome }: OperationRecord): string =>
  outcome === 'rolled back' || outcome === 'kept' ? 'failed' : (outcome ?? 'unknown');

/** Finds the approver in a record of an older release: who answered the question, or else who started with a plan's hash. */
function approverOfOldRecord({ input, decisions }: OperationRecord): RecordedActor | undefined {
  const answer = decisions.find(
    ({ question, choice }) => question.startsWith('approve-') && choice === 'approve',
  );
  if (answer !== undefined) return { actor: answer.actor, verified: false };
  return input['approvedPlan'] === undefined ? undefined : { actor: input.actor, verified: false };
}

function actorsOf(record: OperationRecord): OperationActors {
  const { verified = false } = record;
  const approvedBy = record.verified === undefined ? approverOfOldRecord(record) : record.approvedBy;
  return { verified, ...(approvedBy === undefined ? {} : { approvedBy }) };
}

/** Converts a record to a row of `op list`. */
export function operationSummaryFromRecord(record: OperationRecord): OperationSummary {
  const { workflowId: id, operation, type, input, startedAt, endedAt } = record;
  return {
    id,
    runId: operation.slice(id.length + 1),
    operation,
    type,
    ...(input.zone === undefined ? {} : { zone: input.zone }),
    actor: input.actor,
    ...(input.reason ? { reason: input.reason } : {}),
    ...actorsOf(record),
    state: stateOf(record),
    startedAt,
    ...(endedAt === undefined ? {} : { endedAt }),
  };
}

/** Builds an operation's final status from its record. */
export function operationStatusFromRecord(record: OperationRecord): Explanation {
  const { operation, type, input, outcome = 'unknown', error, decisions } = record;
  const state = stateOf(record);
  return {
    operation,
    type,
    actor: input.actor,
    ...actorsOf(record),
    reason: input.reason,
    startedAt: record.startedAt,
    waits: [],
    youCan: [],
    decisions,
    ...(input.zone === undefined ? {} : { zone: input.zone }),
    state: state === 'done' || state === 'aborted' ? state : 'failed',
    headline: error === undefined ? outcome : `${outcome}: ${error}`,
  };
}
