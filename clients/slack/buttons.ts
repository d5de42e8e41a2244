/** The buttons on an operation's message, and the payload that a click sends. */
import { z } from 'zod';
import type { Explanation } from '../../domain/explain.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { encodeSlackPayload } from './text.ts';

/** A button's payload: the control request to send to an operation. */
export const controlActionSchema = z.strictObject({
  control: z.enum(['decide', 'pause', 'resume', 'abort']),
  operation: z.string().min(1),
  type: z.string().min(1),
  question: z.string().optional(),
  choice: z.string().optional(),
});
export type ControlAction = z.output<typeof controlActionSchema>;

/** Prefix of the action ids of the pause, resume, abort and decision buttons. A suffix makes each id unique. */
export const CONTROL_ACTION_ID_PREFIX = 'control:';

/**
 * Returns one button for each action that the operation currently allows.
 *
 * @param operation includes the run, so that a late click cannot affect a later run with the same workflow id
 */
export function operationButtons(operation: string, explanation: Explanation): object[] {
  const { type, question, youCan } = explanation;
  return youCan.flatMap((what) => {
    const [control = '', ...rest] = what.split(' ');
    const choice = rest.join(' ');
    const action = controlActionSchema.safeParse({
      control,
      operation,
      type,
      ...(control === 'decide' ? { question: question?.id, choice } : {}),
    });
    // If the open question offers a choice with the same name, show only that button.
    const answered = control !== 'decide' && question?.choices.includes(control) === true;
    return action.success && !answered ? [button(action.data)] : [];
  });
}

function button(action: ControlAction): object {
  const { control, choice } = action;
  const style = STYLES[choice ?? control];
  return {
    type: 'button',
    action_id: `${CONTROL_ACTION_ID_PREFIX}${control}:${choice ?? ''}`,
    text: { type: 'plain_text', text: truncate(buttonLabel(action), 75) },
    value: encodeSlackPayload(action),
    ...(style === undefined ? {} : { style }),
  };
}

export function buttonLabel({ control, choice }: ControlAction): string {
  const text = (choice ?? control).replaceAll('-', ' ');
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`;
}

const STYLES: Readonly<Record<string, 'primary' | 'danger'>> = {
  approve: 'primary',
  retry: 'primary',
  resume: 'primary',
  abort: 'danger',
};
