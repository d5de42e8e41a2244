/** Ephemeral replies, which only the requesting user sees. */
import { describeError } from '../terminal/failures.ts';
import type { StartableRequest } from '../requests/request.ts';
import { escapeMrkdwn, inlineCode } from '../mrkdwn.ts';
import { codeBlock, sectionBlock } from './text.ts';

export const START_BUTTON_ACTION_ID = 'start';
export const CANCEL_BUTTON_ACTION_ID = 'drop';

/** Formats an error for Slack with the same wording as the CLI. */
export function slackErrorText(error: unknown): string {
  const { message, expectation, causes } = describeError(error);
  const lines = [`:no_entry: ${escapeMrkdwn(message)}`];
  if (expectation !== undefined) lines.push(`expected: ${escapeMrkdwn(expectation)}`);
  for (const cause of causes) lines.push(`because: ${escapeMrkdwn(cause)}`);
  return lines.join('\n');
}

/** Renders a plan with buttons to start or cancel it. Slack returns `value` with a click on Start. */
export function planBlocks({ id, question, plan }: StartableRequest, value: string, note?: string): object[] {
  return [
    ...(note === undefined ? [] : [sectionBlock(note)]),
    sectionBlock(`*${escapeMrkdwn(question)}*\n${inlineCode(id)}`),
    sectionBlock(codeBlock(plan)),
    {
      type: 'actions',
      elements: [
        {
          type: 'button',
          action_id: START_BUTTON_ACTION_ID,
          style: 'primary',
          text: { type: 'plain_text', text: 'Start' },
          value,
        },
        { type: 'button', action_id: CANCEL_BUTTON_ACTION_ID, text: { type: 'plain_text', text: 'Cancel' } },
      ],
    },
  ];
}
