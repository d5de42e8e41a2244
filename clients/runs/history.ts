/** Reads past operations from Temporal, and from their records in the zone store once Temporal has deleted them. */
import { withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import type { TemporalSession } from '../../connections/session.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import { warnUnreadableDocument } from '../unreadable.ts';
import { UnknownOperation } from '../../planning/runs/describe.ts';
import {
  listOperations,
  type OperationFilter,
  type OperationSummary,
} from '../../planning/runs/operations.ts';
import {
  findOperationRecord,
  readOperationRecords,
  operationSummaryFromRecord,
  type OperationRecord,
} from './records.ts';

/** Lists matching operations from their records in the zone store, except those that are already in `known`. */
export async function listArchivedOperations(
  { context }: TemporalSession,
  filter: OperationFilter,
  known: readonly OperationSummary[],
): Promise<OperationSummary[]> {
  const except = new Set(known.map(({ operation }) => operation));
  return withAws(context, async (aws) => {
    const found: OperationSummary[] = [];
    for await (const record of readOperationRecords(aws, context.store.bucket, {
      since: filter.since,
      except,
    })) {
      if (found.length === filter.limit) break;
      const one = operationSummaryFromRecord(record);
      if (matches(one, filter)) found.push(one);
    }
    return found;
  });
}

/** Applies the same filter to a record that the visibility query applies in Temporal. */
const matches = (
  one: OperationSummary,
  { zone, type, actor, outcome, since, until }: OperationFilter,
): boolean =>
  (zone ?? one.zone) === one.zone &&
  (type ?? one.type) === one.type &&
  (actor ?? one.actor) === one.actor &&
  (outcome ?? one.state) === one.state &&
  (since === undefined || one.endedAt === undefined || new Date(one.endedAt) >= since) &&
  (until === undefined || new Date(one.startedAt) <= until);

/** An exported operation. `record` is absent if the operation is still open or was terminated. */
export type ExportedOperation = OperationSummary & { readonly record?: OperationRecord };

/** Calls `take` for every matching operation: first those recorded in the zone store, newest first, then the others. */
export async function exportOperations(
  { client, context }: TemporalSession,
  filter: OperationFilter,
  take: (operation: ExportedOperation) => void,
): Promise<void> {
  const known = await listOperations(client, filter);
  const remaining = new Map(known.map(({ said: _explanation, ...one }) => [one.operation, one]));
  await withAws(context, async (aws) => {
    for await (const record of readOperationRecords(aws, context.store.bucket, { since: filter.since })) {
      const one = remaining.get(record.operation) ?? operationSummaryFromRecord(record);
      if (matches(one, filter)) take({ ...one, record });
      remaining.delete(record.operation);
    }
    if (filter.since === undefined) return;
    // The index of recent records lacks those that a worker of an earlier release wrote.
    for (const one of remaining.values()) {
      if (one.endedAt === undefined) continue;
      const reading = findOperationRecord(aws, context.store.bucket, one.operation);
      const record = await skipUnreadable(reading, warnUnreadableDocument);
      if (record === undefined) continue;
      take({ ...one, record });
      remaining.delete(one.operation);
    }
  });
  for (const one of remaining.values()) take(one);
}

/** Reads an operation's record. Returns the error, instead of throwing it, if the zone store cannot be read. */
export async function tryReadOperationRecord(
  { context }: TemporalSession,
  name: string,
): Promise<OperationRecord | Error | undefined> {
  try {
    return await withAws(context, (aws) => findOperationRecord(aws, context.store.bucket, name));
  } catch (error) {
    return error as Error;
  }
}

/** Awaits `lookup`. If Temporal does not know the operation, returns its zone store record, or throws if it has none. */
export async function withStoredOperationFallback<T>(
  session: TemporalSession,
  name: string,
  lookup: Promise<T>,
): Promise<T | OperationRecord> {
  try {
    return await lookup;
  } catch (error) {
    if (!(error instanceof UnknownOperation)) throw error;
    const record = await tryReadOperationRecord(session, name);
    if (record === undefined) throw error;
    if (!(record instanceof Error)) return record;
    const message = `Cannot find operation "${name}" in Temporal, and cannot read its record from the zone store`;
    throw new ClientError('usage', message, { cause: record });
  }
}
