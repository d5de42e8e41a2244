/** Ephemeral replies, which only the requesting user sees. */
import { describeError } from '../terminal/failures.ts';
import type { Startable } from '../requests/request.ts';
import { escaped, inline } from '../mrkdwn.ts';
import { code, section } from './text.ts';

export const START_ACTION = 'start';
export const DROP_ACTION = 'drop';

/** Formats an error for Slack with the same wording as the CLI. */
export function refusalText(error: unknown): string {
  const { message, expectation, causes } = describeError(error);
  const lines = [`:no_entry: ${escaped(message)}`];
  if (expectation !== undefined) lines.push(`expected: ${escaped(expectation)}`);
  for (const cause of causes) lines.push(`because: ${escaped(cause)}`);
  return lines.join('\n');
}

/** Renders a plan with buttons to start or cancel it. Slack returns `value` with a click on Start. */
export function planBlocks({ id, question, plan }: Startable, value: string, note?: string): object[] {
  return [
    ...(note === undefined ? [] : [section(note)]),
    section(`*${escaped(question)}*\n${inline(id)}`),
    section(code(plan)),
    {
      type: 'actions',
      elements: [
        {
          type: 'button',
          action_id: START_ACTION,
          style: 'primary',
          text: { type: 'plain_text', text: 'Start' },
          value,
        },
        { type: 'button', action_id: DROP_ACTION, text: { type: 'plain_text', text: 'Cancel' } },
      ],
    },
  ];
}
