/** The code that is deployed after the bug of `ToyBroken` was found. */
import { runOperation } from '../../workflows/runtime/run-operation.ts';
import { applyPlan } from '../../workflows/runtime/steps.ts';
import { toyDefinition } from './toys-row.ts';
import { toyPlan } from './toys.ts';

export function ToyBroken(raw: unknown): Promise<string | undefined> {
  return runOperation(toyDefinition, raw, async (operation) => {
    const refs = await applyPlan(operation, toyPlan.slice(0, 2));
    return refs.get('vpc')?.id;
  });
}
