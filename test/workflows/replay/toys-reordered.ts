/** `ToyZone` with its steps started in a different order, which must break replay. */
import { runOperation } from '../../../workflows/runtime/run-operation.ts';
import { applyPlan } from '../../../workflows/runtime/steps.ts';
import { toyDefinition } from '../toys-row.ts';
import { toyPlan } from '../toys.ts';

export function ToyZone(raw: unknown): Promise<{ machine: string | undefined }> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const refs = await applyPlan(operation, toyPlan.toReversed());
    return { machine: refs.get('machine')?.id };
  });
}
