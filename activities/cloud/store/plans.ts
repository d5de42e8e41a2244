import type { S3Client } from '@aws-sdk/client-s3';
import pMap from 'p-map';
import { BOUNDED_CONCURRENCY } from '../../../domain/pagination.ts';
import { ZonewrightError } from '../../../domain/errors.ts';
import { sha256Hex } from '../../../domain/hash.ts';
import type { PlannedOperation, PlannerResult } from '../../../domain/plans/planners.ts';
import type { StoredText } from '../../../domain/resources/instance.ts';
import { storeKeyOfTextPage, type TextPageId } from '../../../domain/store/operation-text.ts';
import { planKey } from '../../../domain/store/plan.ts';
import { FORMAT_METADATA } from '../../../domain/store/formats.ts';
import { isAlreadyExists } from '../aws/errors.ts';
import { MAX_LARGE_OBJECT_BYTES, putObject, readObject } from './objects.ts';

/** Stores the plans and other large texts of operations. */
export interface PlanStore {
  readonly bucket: string;
  readonly read: (key: string, signal: AbortSignal) => Promise<string | undefined>;
  /** Writes the text unless the key exists. Returns false if it exists. */
  readonly write: (key: string, text: string, signal: AbortSignal) => Promise<boolean>;
  readonly overwrite: (key: string, text: string, signal: AbortSignal) => Promise<unknown>;
}

export const planStore = (s3: S3Client, bucket: string): PlanStore => ({
  bucket,
  read: async (key, signal) => (await readObject(s3, { bucket, key }, signal, MAX_LARGE_OBJECT_BYTES))?.text,
  overwrite: (key, text, signal) =>
    putObject(s3, { bucket, key }, text, undefined, { signal, metadata: FORMAT_METADATA }),
  write: async (key, text, signal) => {
    try {
      await putObject(s3, { bucket, key }, text, { ifNew: true }, { signal, metadata: FORMAT_METADATA });
      return true;
    } catch (error) {
      if (isAlreadyExists(error)) return false;
      throw error;
    }
  },
});

/** Reads one page of an operation's stored text. @throws {ZonewrightError} `GateFailed` if it does not exist */
export async function readTextPageOrThrow(
  { bucket, read }: PlanStore,
  page: TextPageId,
  signal: AbortSignal,
): Promise<string> {
  const key = storeKeyOfTextPage(page);
  const text = await read(key, signal);
  if (text !== undefined) return text;
  throw new ZonewrightError('GateFailed', `Cannot read "${bucket}/${key}": it no longer exists`);
}

/** Reads and joins all pages of an operation's stored text. */
export async function readAllTextPagesOrThrow(
  store: PlanStore,
  text: Omit<TextPageId, 'page'>,
  pages: number,
  signal: AbortSignal,
): Promise<string> {
  const read = (page: number) => readTextPageOrThrow(store, { ...text, page }, signal);
  return (await pMap(Array(pages).keys(), read, BOUNDED_CONCURRENCY)).join('');
}

/** Reads an operation's plan as JSON text. @throws {ZonewrightError} `GateFailed` if it does not exist */
export async function readPlanOrThrow(
  store: PlanStore,
  operation: string,
  signal: AbortSignal,
): Promise<string> {
  const key = planKey(operation);
  const text = await store.read(key, signal);
  if (text !== undefined) return text;
  throw new ZonewrightError('GateFailed', `Cannot read plan "${store.bucket}/${key}": it no longer exists`);
}

/** Reads and parses an operation's plan. */
export const readPlan = async <T extends PlannedOperation>(
  store: PlanStore,
  operation: string,
  signal: AbortSignal,
): Promise<PlannerResult<T>> =>
  JSON.parse(await readPlanOrThrow(store, operation, signal)) as PlannerResult<T>;

/**
 * Returns a text that a plan contains inline or references in S3.
 *
 * @throws {ZonewrightError} `GateFailed` if the object is missing or its digest differs from the plan
 */
export async function readTextReferencedByPlan(
  s3: S3Client,
  planned: string | StoredText,
  signal: AbortSignal,
): Promise<string> {
  if (typeof planned === 'string') return planned;
  const { bucket, key, sha256 } = planned;
  const found = await readObject(s3, { bucket, key }, signal);
  if (found !== undefined && sha256Hex(found.text) === sha256) return found.text;
  throw new ZonewrightError(
    'GateFailed',
    `Cannot use "${bucket}/${key}": ${found === undefined ? 'it no longer exists' : 'its content differs from the plan'}`,
  );
}
