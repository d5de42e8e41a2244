/** The input schema and the definition of toy operations, which are not in the product's table of operations. */
import { z } from 'zod';
import {
  operationInput,
  type InputSchema,
  type OperationDefinition,
} from '../../domain/operations/definition.ts';

const toyInput = operationInput.extend({
  zone: z.string().optional(),
  /** Ask for approval before creating anything. */
  approval: z.boolean().default(false),
  /** Create a temporary resource first. */
  scaffold: z.boolean().default(false),
  /** Create a shared resource first, which outlives the operation. */
  shared: z.boolean().default(false),
  /** Wait for the toy after the plan. */
  wait: z.strictObject({ giveUpMs: z.number(), progressMs: z.number().optional() }).optional(),
  /** Run a query at the end. */
  look: z.boolean().default(false),
  /** Attempt this kind of mutation before the plan is approved. */
  hasty: z.enum(['mutate', 'mutateNonCancellable', 'waitFor']).optional(),
});
export type ToyInput = z.input<typeof toyInput>;

export const toyDefinitionOf = <S extends InputSchema>(input: S): OperationDefinition<S> => ({
  summary: 'A toy',
  conflicts: 'nothing',
  again: 'refused',
  startedBy: ['person', 'schedule'],
  approval: false,
  onFailure: 'roll-back',
  shortInput: z.object({}),
  input,
});

export const toyDefinition = toyDefinitionOf(toyInput);
