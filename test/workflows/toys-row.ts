/** What toy operations take, and their row: they are in no table. */
import { z } from 'zod';
import {
  operationInput,
  type InputSchema,
  type OperationDefinition,
} from '../../domain/operations/definition.ts';

const toyInput = operationInput.extend({
  zone: z.string().optional(),
  /** Asks before anything is made. */
  approval: z.boolean().default(false),
  /** Makes something temporary first. */
  scaffold: z.boolean().default(false),
  /** Makes something first that is shared with others and outlives every operation. */
  shared: z.boolean().default(false),
  /** Waits for something after the plan. */
  wait: z.strictObject({ giveUpMs: z.number(), progressMs: z.number().optional() }).optional(),
  /** Looks something up at the end. */
  look: z.boolean().default(false),
  /** Changes something in this way before anybody has approved its plan. */
  hasty: z.enum(['mutate', 'mutateNonCancellable', 'waitFor']).optional(),
});
export type ToyInput = z.input<typeof toyInput>;

export const toyRowOf = <S extends InputSchema>(input: S): OperationDefinition<S> => ({
  summary: 'A toy',
  conflicts: 'nothing',
  again: 'refused',
  startedBy: ['person', 'schedule'],
  approval: false,
  onFailure: 'roll-back',
  input,
});

export const toyRow = toyRowOf(toyInput);
