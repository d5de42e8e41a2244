/** The message of an operation: its state, what it waits for or asks, its steps, and what can be done. */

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
  /** With its run. */
  readonly operation: string;
  readonly explanation: Explanation;
  readonly progress: Progress | undefined;
  readonly startedAt: string;
  readonly endedAt?: string | undefined;
  /** Address of the operation in the Temporal UI. */
  readonly link?: string | undefined;
}

const MARKS: Readonly<Record<OperationState, string>> = {
  running: ':arrow_forward:',
  waiting: ':hourglass_flowing_sand:',
  blocked: ':warning:',
  undoing: ':leftwards_arrow_with_hook:',
  done: ':white_check_mark:',
  failed: ':x:',
  aborted: ':octagonal_sign:',
};

const LINES = 18;

/** Text for notifications, and the blocks. The same view gives the same blocks, whenever it is drawn. */
export function messageOf(view: View): { readonly text: string; readonly blocks: object[] } {
  const { explanation, progress, endedAt } = view;
  const { operation, type, zone, state, headline, waits, retries = [], question, paused } = explanation;
  const title = `${MARKS[state]} *${type}* ${inline(operation)}${zone === undefined ? '' : ` in *${escaped(zone)}*`}: *${state}*`;
  const ended = endedAt !== undefined;
  const buttons = ended ? [] : buttonsOf(view.operation, explanation);
  const says = [
    ...(waits.length === 0 && question === undefined && headline !== state ? [escaped(headline)] : []),
    ...waits.map(waitText),
    ...retries.filter(isFailing).map(retryText),
    ...(paused ? [`paused by ${person(whoPaused(paused))}, ${date(paused.since)}${why(paused.reason)}`] : []),
    ...(question ? [questionText(question)] : []),
  ];
  return {
    text: cutEscaped(
      escaped(`${type} ${operation}: ${state}${headline === state ? '' : `, ${headline}`}`),
      1_000,
    ),
    blocks: [
      section(title),
      ...(says.length === 0 ? [] : [section(says.join('\n'))]),
      ...stepsBlock(progress),
      ...(buttons.length === 0 ? [] : [{ type: 'actions', elements: buttons.slice(0, 25) }]),
      { type: 'context', elements: [mrkdwn(aboutText(view))] },
    ],
  };
}

const why = (reason: string): string => (reason === '' ? '' : `: ${escapedLine(reason)}`);

const waitText = ({ what, since, until, then }: Wait): string =>
  [
    `waits for *${escaped(what)}* since ${date(since)}`,
    until === undefined ? '' : `, until ${date(until)}`,
    then === undefined ? '' : `; then ${escaped(then)}`,
  ].join('');

/** Without the count of attempts, which would change with every look. */
const retryText = ({ activity, since, until, error }: Retry): string => {
  const times = since && until ? ` since ${date(since)}, tried until ${date(until)}` : '';
  return `:warning: ${inline(activity)} fails${times}: ${escaped(cut(error, 500))}`;
};

const questionText = ({ text, deadline, default: fallback }: Question): string =>
  `:question: *${escaped(text)}*\nwithout an answer until ${date(deadline)}: ${inline(fallback)}`;

/** What runs is drawn without its time, which would change with every look. */
function stepsBlock(progress: Progress | undefined): object[] {
  if (progress === undefined || progress.steps.length === 0) return [];
  const lines = drawTree(progress.steps, { colors: PLAIN, maxLines: LINES });
  return [section(code(lines.map((line) => cut(line, 140)).join('\n')))];
}

function aboutText({ explanation, startedAt, endedAt, link: url }: View): string {
  const parts = [
    `started by ${person(explanation)} ${date(startedAt)}${why(cut(printable(explanation.reason), 500))}`,
    ...(endedAt === undefined ? [] : [`ended ${date(endedAt)}`]),
    ...(url === undefined ? [] : [link(url, 'Temporal UI')]),
  ];
  return cutEscaped(parts.join(' · '), 2_000);
}
