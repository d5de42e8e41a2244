/** Renders an operation's Slack message: its state, waits, open question, steps and buttons. */

import {
  pausedByUser,
  type Explanation,
  type OperationProgress,
  type OperationQuestion,
  type ActivityRetry,
  type OperationWait,
} from '../../domain/explain.ts';
import type { OperationState } from '../../domain/operations/states.ts';
import { isRetryCausedByError } from '../operations/retries.ts';
import { drawStepTree, NO_COLORS } from '../terminal/progress-tree.ts';
import { printable } from '../../domain/text/printable.ts';
import { operationButtons } from './buttons.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { escapeMrkdwn, escapeMrkdwnLine, inlineCode, slackLink, mrkdwnTextObject } from '../mrkdwn.ts';
import { codeBlock, truncateEscaped, slackDate, formatUserMention, sectionBlock } from './text.ts';

export interface OperationView {
  /** Operation id, including the run. */
  readonly operation: string;
  readonly explanation: Explanation;
  readonly progress: OperationProgress | undefined;
  readonly startedAt: string;
  readonly endedAt?: string | undefined;
  /** URL of the operation in the Temporal UI. */
  readonly link?: string | undefined;
}

const STATE_EMOJI: Readonly<Record<OperationState, string>> = {
  running: ':arrow_forward:',
  waiting: ':hourglass_flowing_sand:',
  blocked: ':warning:',
  undoing: ':leftwards_arrow_with_hook:',
  done: ':white_check_mark:',
  failed: ':x:',
  aborted: ':octagonal_sign:',
};

const MAX_STEP_LINES = 18;

/** Returns the notification text and the blocks. The output depends only on the view, not on the current time. */
export function renderOperationMessage(view: OperationView): {
  readonly text: string;
  readonly blocks: object[];
} {
  const { explanation, progress, endedAt } = view;
  const { operation, type, zone, state, headline, waits, retries = [], question, paused } = explanation;
  const title = `${STATE_EMOJI[state]} *${type}* ${inlineCode(operation)}${zone === undefined ? '' : ` in *${escapeMrkdwn(zone)}*`}: *${state}*`;
  const ended = endedAt !== undefined;
  const buttons = ended ? [] : operationButtons(view.operation, explanation);
  const statusLines = [
    ...(waits.length === 0 && question === undefined && headline !== state ? [escapeMrkdwn(headline)] : []),
    ...waits.map(waitText),
    ...retries.filter(isRetryCausedByError).map(retryText),
    ...(paused
      ? [
          `paused by ${formatUserMention(pausedByUser(paused))}, ${slackDate(paused.since)}${reasonSuffix(paused.reason)}`,
        ]
      : []),
    ...(question ? [questionText(question)] : []),
  ];
  return {
    text: truncateEscaped(
      escapeMrkdwn(`${type} ${operation}: ${state}${headline === state ? '' : `, ${headline}`}`),
      1_000,
    ),
    blocks: [
      sectionBlock(title),
      ...(statusLines.length === 0 ? [] : [sectionBlock(statusLines.join('\n'))]),
      ...stepsBlock(progress),
      ...(buttons.length === 0 ? [] : [{ type: 'actions', elements: buttons.slice(0, 25) }]),
      { type: 'context', elements: [mrkdwnTextObject(footerText(view))] },
    ],
  };
}

const reasonSuffix = (reason: string): string => (reason === '' ? '' : `: ${escapeMrkdwnLine(reason)}`);

const waitText = ({ what, since, until, then }: OperationWait): string =>
  [
    `waiting for *${escapeMrkdwn(what)}* since ${slackDate(since)}`,
    until === undefined ? '' : `, until ${slackDate(until)}`,
    then === undefined ? '' : `; then ${escapeMrkdwn(then)}`,
  ].join('');

/** Describes a failing activity. The attempt count is left out, because it would change the message on every poll. */
const retryText = ({ activity, since, until, error }: ActivityRetry): string => {
  const times = since && until ? ` since ${slackDate(since)}, retrying until ${slackDate(until)}` : '';
  return `:warning: ${inlineCode(activity)} is failing${times}: ${escapeMrkdwn(truncate(error, 500))}`;
};

const questionText = ({ text, deadline, default: fallback }: OperationQuestion): string =>
  `:question: *${escapeMrkdwn(text)}*\ndefault if not answered by ${slackDate(deadline)}: ${inlineCode(fallback)}`;

/** Renders an operation's steps. Running steps show no duration, because it would change the message on every poll. */
function stepsBlock(progress: OperationProgress | undefined): object[] {
  if (progress === undefined || progress.steps.length === 0) return [];
  const lines = drawStepTree(progress.steps, { colors: NO_COLORS, maxLines: MAX_STEP_LINES });
  return [sectionBlock(codeBlock(lines.map((line) => truncate(line, 140)).join('\n')))];
}

function footerText({ explanation, startedAt, endedAt, link: url }: OperationView): string {
  const parts = [
    `started by ${formatUserMention(explanation)} ${slackDate(startedAt)}${reasonSuffix(truncate(printable(explanation.reason), 500))}`,
    ...(endedAt === undefined ? [] : [`ended ${slackDate(endedAt)}`]),
    ...(url === undefined ? [] : [slackLink(url, 'Temporal UI')]),
  ];
  return truncateEscaped(parts.join(' · '), 2_000);
}
