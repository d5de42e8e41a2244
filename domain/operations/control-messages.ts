/** The signals and updates that control a running operation, and the payloads that they accept. */
import { z } from 'zod';
import { inputLimitIssue } from '../input/limits.ts';

export const CONTROLS = ['pause', 'resume', 'abort', 'decide'] as const;
export type ControlName = (typeof CONTROLS)[number];

/** Messages that are short for `decide` with the choice of the same name. The choice `abort` needs `decide`. */
export const ANSWER_MESSAGES = [
  'approve',
  'reject',
  'retry',
  'roll-back',
  'keep',
  'continue',
  'stop',
  'wait',
  'leave',
  'skip',
  'skip-budgets',
  'terminate',
  'delete',
  'restore',
] as const;
export type ControlMessageName = ControlName | (typeof ANSWER_MESSAGES)[number];

/** The actor that is recorded for a message that names none. */
const ANONYMOUS_ACTOR = 'anonymous';

const controlPayload = z.strictObject({
  actor: z.string().min(1).default(ANONYMOUS_ACTOR),
  actorName: z.string().min(1).optional(),
  reason: z.string().default(''),
  // The activity that verifies a proof also checks its shape.
  proof: z.unknown().optional(),
});
const answerPayload = controlPayload.extend({ question: z.string().optional() });
const decidePayload = answerPayload.extend({ choice: z.string() });

/** A control message with its defaults applied. */
export interface ControlMessage extends z.output<typeof controlPayload> {
  readonly control: ControlName;
  /** For `decide`: the id of the question (default: the open one). */
  readonly question?: string | undefined;
  /** For `decide`: the answer. */
  readonly choice?: string | undefined;
}

/** A payload's schema, the field that a plain string stands for, and the error for any other payload. */
function payloadRules(name: ControlMessageName) {
  if (name === 'decide') {
    const error = 'Cannot decide: expected {question, choice, reason, actor}, or only the choice as a string';
    return { schema: decidePayload, field: 'choice', error };
  }
  if (name === 'pause' || name === 'resume' || name === 'abort') {
    const error = 'Invalid arguments: expected {actor, reason}, the reason as a string, or no payload';
    return { schema: controlPayload, field: 'reason', error };
  }
  const error =
    "Invalid arguments: expected {question, actor, reason}, the question's id as a string, or no payload";
  return { schema: answerPayload, field: 'question', error };
}

/** Reads the payload of a signal or an update: nothing, `null`, a string or an object. Never throws. */
export function parseControlMessage(
  name: ControlMessageName,
  payload: unknown,
): ControlMessage | { readonly error: string } {
  const { schema, field, error } = payloadRules(name);
  const text = typeof payload === 'string' ? payload : undefined;
  const fields = text === undefined ? (payload ?? {}) : text === '' ? {} : { [field]: text };
  const { data } = schema.safeParse(fields);
  if (data === undefined) return { error };
  const control = CONTROLS.find((one) => one === name);
  return control === undefined ? { ...data, control: 'decide', choice: name } : { ...data, control };
}

/** The error for a message that exceeds the input limits, if it does. */
export function controlLimitError(message: ControlMessage): string | undefined {
  const issue = inputLimitIssue(message);
  return issue && `Invalid ${issue.path}: expected ${issue.expected}`;
}
