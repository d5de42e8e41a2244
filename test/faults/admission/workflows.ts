/** Toy operations whose mutations are logged, so that a test can check that they never overlap. */
import { executeChild, workflowInfo } from '@temporalio/workflow';
import { z } from 'zod';
import { operationInput } from '../../../domain/operations/definition.ts';
import type { PlannedStep } from '../../../domain/plan.ts';
import type { Operation } from '../../../workflows/runtime/operation.ts';
import { runOperation } from '../../../workflows/runtime/run-operation.ts';
import { applyPlan } from '../../../workflows/runtime/steps.ts';
import { toyDefinitionOf } from '../../workflows/toys-row.ts';

export { zoneKeeper as ZoneKeeper } from '../../../workflows/lock/zone-keeper.ts';

const input = operationInput.extend({
  zone: z.string(),
  bucket: z.string(),
  acts: z.number().int(),
  everyMs: z.number().int(),
});
type Input = z.output<typeof input>;
/** They lock the whole zone. */
const row = { ...toyDefinitionOf(input), conflicts: 'zone' as const };

/** Runs the logged mutations, then creates one resource. */
export const NodeJoin = (raw: unknown): Promise<number> =>
  runOperation(row, raw, async (operation, given) => {
    await runMutations(operation, given);
    await applyPlan(operation, [document(given)]);
    return operation.fence?.number ?? 0;
  });

/** Runs the logged mutations, then two child operations under its own lease. */
export const ApplyServices = (raw: unknown): Promise<number[]> =>
  runOperation(row, raw, async (operation, given) => {
    await runMutations(operation, given);
    const mine = operation.fence?.number ?? 0;
    const theirs = await Promise.all(
      [0, 1].map((n) =>
        executeChild<(raw: unknown) => Promise<number>>('NodeJoin', {
          workflowId: `${workflowInfo().workflowId}-${n}`,
          args: [given],
        }),
      ),
    );
    return [mine, ...theirs];
  });

interface ToyOperation {
  readonly mutate: { readonly 'toy.act': (input: unknown, summary: string) => Promise<unknown> };
}

const runMutations = (operation: Operation, { acts, everyMs }: Input): Promise<unknown> =>
  (operation as unknown as ToyOperation).mutate['toy.act']({ acts, everyMs }, 'acting');

const document = ({ zone, bucket }: Input): PlannedStep => ({
  step: 'document',
  kind: 'store-document',
  name: 'toy',
  summary: 'writing a document',
  plan: { bucket, key: `zones/${zone}/${workflowInfo().workflowId}.json`, content: {} },
});
