/** Renders an operation's Slack message: its state, waits, open question, steps and buttons. */

import {
  whoPaused,
  type Explanation,
  type Progress,
  type Question,
  type Retry,
  type Wait,
} from '../../domain/explain.ts';
import type { OperationState } from '../../domain/operations/states.ts';
import { isFailing } from '../operations/retries.ts';
import { drawTree, PLAIN } from '../terminal/progress-tree.ts';
import { printable } from '../../domain/text/printable.ts';
import { buttonsOf } from './buttons.ts';
import { cut } from '../../domain/text/truncate.ts';
import { escaped, escapedLine, inline, link, mrkdwn } from '../mrkdwn.ts';
import { code, cutEscaped, date, person, section } from './text.ts';

export interface View {
  /** Operation id, including the run. */
  readonly operation: string;
  readonly explanation: Explanation;
  readonly progress: Progress | undefined;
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
export function messageOf(view: View): { readonly text: string; readonly blocks: object[] } {
  const { explanation, progress, endedAt } = view;
  const { operation, type, zone, state, headline, waits, retries = [], question, paused } = explanation;
  const title = `${STATE_EMOJI[state]} *${type}* ${inline(operation)}${zone === undefined ? '' : ` in *${escaped(zone)}*`}: *${state}*`;
  const ended = endedAt !== undefined;
  const buttons = ended ? [] : buttonsOf(view.operation, explanation);
  const statusLines = [
    ...(waits.length === 0 && question === undefined && headline !== state ? [escaped(headline)] : []),
    ...waits.map(waitText),
    ...retries.filter(isFailing).map(retryText),
    ...(paused
      ? [`paused by ${person(whoPaused(paused))}, ${date(paused.since)}${reasonSuffix(paused.reason)}`]
      : []),
    ...(question ? [questionText(question)] : []),
  ];
  return {
    text: cutEscaped(
      escaped(`${type} ${operation}: ${state}${headline === state ? '' : `, ${headline}`}`),
      1_000,
    ),
    blocks: [
      section(title),
      ...(statusLines.length === 0 ? [] : [section(statusLines.join('\n'))]),
      ...stepsBlock(progress),
      ...(buttons.length === 0 ? [] : [{ type: 'actions', elements: buttons.slice(0, 25) }]),
      { type: 'context', elements: [mrkdwn(footerText(view))] },
    ],
  };
}

const reasonSuffix = (reason: string): string => (reason === '' ? '' : `: ${escapedLine(reason)}`);

const waitText = ({ what, since, until, then }: Wait): string =>
  [
    `waiting for *${escaped(what)}* since ${date(since)}`,
    until === undefined ? '' : `, until ${date(until)}`,
    then === undefined ? '' : `; then ${escaped(then)}`,
  ].join('');

/** Omits the attempt count, which would change the message on every poll. */
const retryText = ({ activity, since, until, error }: Retry): string => {
  const times = since && until ? ` since ${date(since)}, retrying until ${date(until)}` : '';
  return `:warning: ${inline(activity)} is failing${times}: ${escaped(cut(error, 500))}`;
};

const questionText = ({ text, deadline, default: fallback }: Question): string =>
  `:question: *${escaped(text)}*\ndefault if not answered by ${date(deadline)}: ${inline(fallback)}`;

/** Omits the duration of running steps, which would change the message on every poll. */
function stepsBlock(progress: Progress | undefined): object[] {
  if (progress === undefined || progress.steps.length === 0) return [];
  const lines = drawTree(progress.steps, { colors: PLAIN, maxLines: MAX_STEP_LINES });
  return [section(code(lines.map((line) => cut(line, 140)).join('\n')))];
}

function footerText({ explanation, startedAt, endedAt, link: url }: View): string {
  const parts = [
    `started by ${person(explanation)} ${date(startedAt)}${reasonSuffix(cut(printable(explanation.reason), 500))}`,
    ...(endedAt === undefined ? [] : [`ended ${date(endedAt)}`]),
    ...(url === undefined ? [] : [link(url, 'Temporal UI')]),
  ];
  return cutEscaped(parts.join(' · '), 2_000);
}
