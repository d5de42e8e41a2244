/**
 * The index of operation records by end time. An entry is an empty document whose key begins with the time, so S3 can
 * list the recent entries without reading past the others.
 */
import { OPERATIONS_FOLDER } from './operation-text.ts';

export const OPERATION_INDEX_FOLDER = `${OPERATIONS_FOLDER}.by-end/`;

export interface OperationIndexEntry {
  readonly endedAt: Date;
  readonly operation: string;
  /** The number of the record within the operation. */
  readonly number: number;
}

/** Returns a key that sorts just before the entries of operations that ended at this time or later. */
export const operationIndexStart = (time: Date): string => `${OPERATION_INDEX_FOLDER}${time.toISOString()}`;

/** The key has no ".json", because earlier releases would take it for a record. */
export const operationIndexKey = ({ endedAt, operation, number }: OperationIndexEntry): string =>
  `${operationIndexStart(endedAt)}_${operation}_${number}`;

/** Returns `undefined` for a key that is not an index entry. */
export function parseOperationIndexKey(key: string): OperationIndexEntry | undefined {
  const [, time = '', operation, number] =
    /^([^_]+)_(.+)_(\d+)$/.exec(key.slice(OPERATION_INDEX_FOLDER.length)) ?? [];
  const endedAt = new Date(time);
  if (operation === undefined || Number.isNaN(endedAt.getTime())) return undefined;
  return { endedAt, operation, number: Number(number) };
}
