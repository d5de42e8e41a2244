/** Read-only workflows that ask the `aws` Temporal worker about the account. They are not operations. */
import { z } from 'zod';
import { parse } from '../../domain/input/parse.ts';
import type { RemainingResource } from '../../domain/operations/environment.ts';
import { workflowIdOf } from '../../domain/operations/operation-id.ts';
import { scheduleReadOnlyActivity, type ReadActivityResult } from '../runtime/activities.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

/** Returns the AWS identity with which the `aws` worker really runs, whatever the client's context says. */
export const inspectWorkerIdentity = (): Promise<ReadActivityResult<'account.identity'>> =>
  scheduleReadOnlyActivity['account.identity'](
    {},
    { ...SHORT_ACTIVITY_OPTIONS, summary: "reading the worker's AWS identity" },
  );

const bakeInput = z.object({ environment: z.string().min(1), workflowId: z.string().min(1) });

/** Lists a bake's machines, VPC and role. It deletes the last two last, so they stand for its other temporary resources. */
export async function inspectBakeLeftovers(raw: unknown): Promise<RemainingResource[]> {
  const { environment, workflowId } = parse(bakeInput, raw, 'the input of LookAtBakeLeftovers');
  const { left } = await scheduleReadOnlyActivity.sweep(
    { scope: { environment }, kinds: ['instance', 'vpc', 'role'] },
    { ...SHORT_ACTIVITY_OPTIONS, summary: `listing the leftover resources of ${workflowId}` },
  );
  return left.filter(({ operation = '' }) => workflowIdOf(operation) === workflowId);
}
