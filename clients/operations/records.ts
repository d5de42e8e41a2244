/** Reads operation records from the zone store. Records outlive Temporal's retention period. */
import { z } from 'zod';
import type { OperationActors, RecordedActor } from '../../domain/approvals/actors.ts';
import type { AnsweredQuestion, Explanation, StepView } from '../../domain/explain.ts';
import type { AwsClients } from '../../connections/aws.ts';
import { listObjects, readDocument } from '../../connections/zone-store.ts';
import { parseOperationName } from './describe.ts';
import type { OperationSummary } from './operations.ts';
import { skipUnreadable } from '../../domain/store/formats.ts';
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

const PREFIX = 'operations/';
/** Matches a record's key, but not the plan that is stored in the same folder. */
const RECORD = /\/\d+\.json$/;
/** Number of records to read concurrently. */
const READ_CONCURRENCY = 16;

type Store = Pick<AwsClients, 's3'>;

export interface OperationRecordFilter {
  /** Skip records last written before this time, without reading them. */
  readonly since?: Date | undefined;
  /** Names of operations to skip. */
  readonly except?: ReadonlySet<string>;
  /** Only this operation: a workflow id, optionally with a run suffix. */
  readonly name?: string;
  /** Only operations whose id starts with this, such as those of one schedule. */
  readonly idPrefix?: string;
}

/** Lazily yields the latest record of each operation, newest operation first. */
export async function* readOperationRecords(
  aws: Store,
  bucket: string,
  { since, except, name, idPrefix = '' }: OperationRecordFilter,
): AsyncGenerator<OperationRecord> {
  const { workflowId, run } = parseOperationName(name ?? '');
  const prefix =
    name === undefined
      ? `${PREFIX}${idPrefix}`
      : `${PREFIX}${workflowId}.${run === undefined ? '' : `${run}/`}`;
  const latest = new Map<string, { readonly key: string; readonly at: number }>();
  for (const { key, modifiedAt } of await listObjects(aws, bucket, prefix)) {
    if (!RECORD.test(key) || (since !== undefined && modifiedAt < since)) continue;
    const operation = key.slice(PREFIX.length, key.lastIndexOf('/'));
    const at = modifiedAt.getTime();
    if (except?.has(operation) !== true && (latest.get(operation)?.at ?? 0) < at)
      latest.set(operation, { key, at });
  }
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
