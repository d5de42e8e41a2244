/** The state that one run of an operation passes to the next at continue-as-new. `op clean-up` reads it too. */
import { z } from 'zod';
import type { OperationActors } from './approvals/actors.ts';
import type { ReleaseScope } from './approvals/scope.ts';
import type { AnsweredQuestion, ContinueAsNewStatus, StepView } from './explain.ts';
import type { Fence } from './lock/fence.ts';
import type { RawDocument } from './store/formats.ts';
import { withStatus } from './store/migrations/checkpoint.ts';

const objectOf = <T>(): z.ZodType<T, T> =>
  z.custom<T>((value) => typeof value === 'object' && value !== null);

const statusSchema = z.object({
  steps: z.array(objectOf<StepView>()).readonly(),
  decisions: z.array(objectOf<AnsweredQuestion>()).readonly(),
  questions: z.number(),
}) satisfies z.ZodType<ContinueAsNewStatus>;

const savedStateSchema = z.object({
  status: statusSchema,
  actors: objectOf<OperationActors>().optional(),
  release: objectOf<ReleaseScope>().optional(),
  /** The undo stack, which only workflows read. */
  undos: objectOf<object>(),
  fence: objectOf<Fence>().optional(),
  /** The workflow's checkpoint. */
  left: z.unknown(),
  hasForgottenSteps: z.literal(true).optional(),
});

export type SavedState<Undos extends object = object> = z.output<typeof savedStateSchema> & {
  readonly undos: Undos;
};

export const serializeSavedState = (state: SavedState): string => JSON.stringify(state);

export function parseSavedState<Undos extends object>(text: string): SavedState<Undos> {
  return savedStateSchema.parse(withStatus(JSON.parse(text) as RawDocument)) as SavedState<Undos>;
}
