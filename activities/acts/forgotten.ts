import { Context } from '@temporalio/activity';
import { WorkflowNotFoundError, type Client } from '@temporalio/client';
import type { S3Client } from '@aws-sdk/client-s3';
import { z } from 'zod';
import type { CutOff } from '../../domain/cut-off.ts';
import { operationFolder } from '../../domain/kept-text.ts';
import { operationOf, workflowIdOf } from '../../domain/operation-id.ts';
import { readStored, skipUnreadable } from '../../domain/stored.ts';
import { readObject } from '../cloud/objects.ts';
import type { Effects } from '../frame/effect-types.ts';
import { queryMatch } from '../../domain/visibility-query.ts';

/** Whoever works on no zone makes these before anything else, and they go last. */
export type FirstMade = Pick<Effects, 'vpc' | 'role'>;

interface Where {
  readonly s3: S3Client;
  readonly bucket: string;
  readonly environment: string;
}

/** Operations that left something outside of zones, and of which Temporal knows nothing any more. */
export async function forgotten(
  effects: FirstMade,
  temporal: Client,
  where: Where,
  signal: AbortSignal,
): Promise<CutOff[]> {
  const { environment } = where;
  const left = await Promise.all(
    [effects.vpc, effects.role].map(({ leftovers }) =>
      leftovers === 'with its parent' ? [] : leftovers({ environment }, { signal }),
    ),
  );
  const mine = left.flat().filter(({ zone }) => zone === undefined);
  const found: CutOff[] = [];
  for (const operation of new Set(mine.flatMap((one) => one.operation ?? [])))
    if (!(await isKnown(temporal, operation))) found.push(await asRecorded(where, operation, signal));
  return found;
}

/** Whoever is at work is the latest run of its workflow id, which the server knows at once; others it lists. */
async function isKnown(temporal: Client, operation: string): Promise<boolean> {
  const workflowId = workflowIdOf(operation);
  try {
    if (operationOf(await temporal.workflow.getHandle(workflowId).describe()) === operation) return true;
  } catch (error) {
    if (error instanceof WorkflowNotFoundError) return false;
    throw error;
  }
  for await (const run of temporal.workflow.list({ query: queryMatch('WorkflowId', workflowId) }))
    if (operationOf(run) === operation) return true;
  return false;
}

const endingSchema = z.object({ type: z.string(), outcome: z.string() });

/** Without a readable record the operation may still be running, on another Temporal server. */
export async function asRecorded(
  { s3, bucket }: Where,
  operation: string,
  signal: AbortSignal,
): Promise<CutOff> {
  const key = `${operationFolder(operation)}1.json`;
  const reading = readObject(s3, { bucket, key }, signal).then(
    (object) => object && readStored(endingSchema, object.text, `record "${key}"`),
  );
  const ending = await skipUnreadable(reading, ({ message }) => Context.current().log.warn(message));
  const about = { operation, workflowId: workflowIdOf(operation) };
  if (ending === undefined) return { ...about, type: 'unknown', outcome: 'unknown' };
  return { ...about, type: ending.type, outcome: ending.outcome === 'kept' ? 'kept' : 'forgotten' };
}
