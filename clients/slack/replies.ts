/** Ephemeral replies, which only the requesting user sees. */
import { describeError } from '../terminal/failures.ts';
import type { OperationRequest } from '../../planning/request.ts';
import { escapeMrkdwn, inlineCode } from '../mrkdwn.ts';
import type { SlackMessage } from './channel.ts';
import { argumentUsage, commandSynopsis, slackCommands, slackOptions } from './commands.ts';
import { sectionBlock, truncateEscaped } from './text.ts';
import type { CommandSyntax } from '../runs/operation-commands.ts';

export const START_BUTTON_ACTION_ID = 'start';
export const CANCEL_BUTTON_ACTION_ID = 'drop';

/** Slack's limits: https://docs.slack.dev/reference/block-kit/blocks and /changelog/2018-04-truncating-really-long-messages */
const MAX_SECTION_LENGTH = 3_000;
const MAX_BLOCKS = 50;
const MAX_MESSAGE_LENGTH = 40_000;
const MAX_BUTTON_VALUE_LENGTH = 2_000;

const FENCE = '```';

/** Formats an error for Slack with the same wording as the CLI. */
export function slackErrorText(error: unknown): string {
  const { message, expectation, causes } = describeError(error);
  const lines = [`:no_entry: ${escapeMrkdwn(message)}`];
  if (expectation !== undefined) lines.push(`expected: ${escapeMrkdwn(expectation)}`);
  for (const cause of causes) lines.push(`because: ${escapeMrkdwn(cause)}`);
  return lines.join('\n');
}

/** Splits escaped text into pieces of at most `maxLength`: between lines if possible, and never inside a character. */
function splitEscaped(text: string, maxLength: number): string[] {
  const pieces: string[] = [];
  let rest = text.trimEnd();
  while (rest.length > maxLength) {
    const head = rest.slice(0, maxLength);
    const lineEnd = head.lastIndexOf('\n');
    const piece = lineEnd > 0 ? head.slice(0, lineEnd) : head.replace(/&[a-z]*$|[\uD800-\uDBFF]$/, '');
    pieces.push(piece);
    rest = rest.slice(piece.length).replace(/^\n/, '');
  }
  return [...pieces, rest].filter((piece) => piece.trim() !== '');
}

const codePieces = (text: string): string[] =>
  splitEscaped(escapeMrkdwn(text), MAX_SECTION_LENGTH - 2 * (FENCE.length + 1)).map(
    (piece) => `${FENCE}\n${piece}\n${FENCE}`,
  );

/** The whole text as code blocks, in as many sections as it needs. */
export const codeSections = (text: string): object[] => codePieces(text).map(sectionBlock);

/** The whole of an escaped text, in as many sections as it needs. */
const textSections = (text: string): object[] => splitEscaped(text, MAX_SECTION_LENGTH).map(sectionBlock);

export const plainSlackMessage = (text: string): SlackMessage => ({
  text: truncateEscaped(text, 1_000),
  blocks: textSections(text).slice(0, MAX_BLOCKS),
});

export interface StartButton {
  readonly label: string;
  /** Slack returns this with a click. */
  readonly value: string;
}

export interface PlanReply {
  readonly requests: readonly Pick<
    OperationRequest,
    'id' | 'question' | 'plan' | 'takesAway' | 'destroys' | 'hash'
  >[];
  /** Escaped lines to show above the plans. */
  readonly notes: readonly string[];
  /** Absent if the plan is only shown. */
  readonly button?: StartButton;
}

const TOO_LONG =
  ':no_entry: *This plan is too long for a Slack message, so it is incomplete here and cannot be started.* Run the command in the CLI.';

/** Shows plans, with what they destroy first. The buttons appear only if the message holds all of the text. */
export function planMessage({ requests, notes, button }: PlanReply): SlackMessage {
  const text = truncateEscaped(escapeMrkdwn(requests.map(({ question }) => question).join(' ')), 1_000);
  const losses = requests.flatMap(({ destroys = [], takesAway = [] }) => destroys.concat(takesAway));
  const headings = requests.map(({ id, question }) => `*${escapeMrkdwn(question)}*\n${inlineCode(id)}`);
  const pieces = [
    ...splitEscaped([...notes, ...headings].join('\n'), MAX_SECTION_LENGTH),
    ...(losses.length === 0
      ? []
      : [':warning: *What this destroys*', ...codePieces(losses.join('\n')), '*Plan*']),
    ...codePieces(requests.map(({ plan }) => plan).join('\n\n')),
  ];
  const shown = piecesThatFit(pieces);
  if (shown.length < pieces.length) return { text, blocks: [TOO_LONG, ...shown].map(sectionBlock) };
  const buttons = button === undefined ? [] : [startButtons(button, losses.length > 0)];
  return { text, blocks: [...shown.map(sectionBlock), ...buttons] };
}

/** Shows what a command has printed. */
export function outputMessage(text: string): SlackMessage {
  const pieces = codePieces(text || 'Nothing to show');
  const shown = piecesThatFit(pieces);
  const note =
    shown.length < pieces.length
      ? [':warning: The rest is too long for Slack. Run the command in the CLI.']
      : [];
  return {
    text: truncateEscaped(escapeMrkdwn(text || 'Nothing to show'), 1_000),
    blocks: [...shown, ...note].map(sectionBlock),
  };
}

/** The first pieces that fit in one message, with room left for the buttons or a warning. */
function piecesThatFit(pieces: readonly string[]): string[] {
  let length = TOO_LONG.length;
  return pieces.slice(0, MAX_BLOCKS - 1).filter((piece) => (length += piece.length) <= MAX_MESSAGE_LENGTH);
}

/** The block with a button that starts a plan and one that dismisses it. */
export function startButtons({ label, value }: StartButton, isDestructive = false): object {
  if (value.length > MAX_BUTTON_VALUE_LENGTH)
    return sectionBlock(
      ':no_entry: This command is too long for a Slack button. Shorten it, or run it in the CLI.',
    );
  return {
    type: 'actions',
    elements: [
      {
        type: 'button',
        action_id: START_BUTTON_ACTION_ID,
        style: isDestructive ? 'danger' : 'primary',
        text: { type: 'plain_text', text: label },
        value,
      },
      { type: 'button', action_id: CANCEL_BUTTON_ACTION_ID, text: { type: 'plain_text', text: 'Cancel' } },
    ],
  };
}

const helpLine = (term: string, description: string): string =>
  `${inlineCode(term)} ${escapeMrkdwn(description)}`;

export const helpMessage = (commands: readonly CommandSyntax[]): SlackMessage =>
  plainSlackMessage(
    [
      helpLine('/zonewright list', 'list the open operations'),
      helpLine('/zonewright explain <operation>', 'explain what an operation is waiting for'),
      helpLine('/zonewright help <command>', "show a command's options"),
      ...slackCommands(commands).map((command) => helpLine(commandSynopsis(command), command.description)),
    ].join('\n'),
  );

export const commandHelpMessage = (command: CommandSyntax): SlackMessage =>
  plainSlackMessage(
    [
      helpLine(commandSynopsis(command), command.description),
      ...command.arguments.map((argument) => helpLine(argumentUsage(argument), argument.description)),
      ...slackOptions(command).map(({ flags, description }) => helpLine(flags, description)),
    ].join('\n'),
  );
