/** Renders operations for Slack: an operation's state, waits, open question, steps and buttons, and a list of them. */

import type { Explanation, OperationProgress, OperationQuestion } from '../../domain/explain.ts';
import {
  causeOf,
  firstNotices,
  isRetryCausedByError,
  linesOf,
  noticesOf,
} from '../../domain/operations/notices.ts';
import { hasEnded, type OperationState } from '../../domain/operations/states.ts';
import type { OperationSummary } from '../../planning/runs/operations.ts';
import { drawStepTree, NO_COLORS } from '../terminal/progress-tree.ts';
import { printable } from '../../domain/text/printable.ts';
import { operationButtons } from './buttons.ts';
import type { SlackMessage } from './channel.ts';
import { codeSections } from './replies.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { escapeMrkdwn, escapeMrkdwnLine, inlineCode, slackLink, mrkdwnTextObject } from '../mrkdwn.ts';
import {
  codeBlock,
  truncateEscaped,
  slackDate,
  formatUserMention,
  sectionBlock,
  SLACK_STYLE,
} from './text.ts';

export interface OperationView {
  /** Operation id, including the run. */
  readonly operation: string;
  readonly explanation: Explanation;
  readonly progress: OperationProgress | undefined;
  /** Task queues that the operation waits on and no worker polls. */
  readonly unpolled?: readonly string[] | undefined;
  readonly startedAt: string;
  readonly endedAt?: string | undefined;
  /** Set for a reply that a user has asked for, and that is never updated. */
  readonly isRequested?: true;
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
const MAX_STEP_WIDTH = 140;
const MAX_DECISIONS = 10;
const MAX_LISTED = 40;
/** Slack refuses a channel message whose blocks take more than about 13,000 characters in all. */
const MAX_CHANNEL_JSON = 12_000;
/** A private reply holds 40,000 characters. The rest is for the sections that `explain` adds. */
const MAX_REPLY_JSON = 33_000;

/** Returns the notification text and the blocks. The output depends only on the view, not on the current time. */
export function renderOperationMessage(view: OperationView, maxJson = MAX_CHANNEL_JSON): SlackMessage {
  const { operation, type, state, headline, plan } = view.explanation;
  const summary = `${type} ${operation}: ${state}${headline === state ? '' : `, ${headline}`}`;
  const text = shortText(summary, 1_000);
  const blocks = operationBlocks(view, plan === undefined ? [] : codeSections(plan), maxJson);
  if (plan === undefined || JSON.stringify(blocks).length <= maxJson) return { text, blocks };
  // A plan is shown whole or not at all, and cannot be approved unseen.
  const youCan = view.explanation.youCan.filter((action) => action !== 'decide approve');
  const advice =
    maxJson === MAX_CHANNEL_JSON
      ? `The plan is too long for the channel. To read and approve it, type ${inlineCode(`/zonewright explain ${operation}`)}.`
      : `The plan is too long for Slack. To read it, run ${inlineCode(`zonewright op explain ${operation}`)}.`;
  const withoutApprove = { ...view, explanation: { ...view.explanation, youCan } };
  return { text, blocks: operationBlocks(withoutApprove, [sectionBlock(advice)], maxJson) };
}

function operationBlocks(view: OperationView, plan: readonly object[], maxJson: number): object[] {
  const { explanation, progress, endedAt } = view;
  const { state, question } = explanation;
  const buttons =
    endedAt !== undefined || hasEnded(state) ? [] : operationButtons(view.operation, explanation);
  const status = linesBlock(statusLines(explanation));
  const cause = linesBlock(causeLines(view));
  const steps = stepsBlock(progress);
  const parts = [
    [sectionBlock(titleText(explanation))],
    status,
    cause,
    question ? [sectionBlock(questionText(question)), ...plan] : [],
    steps,
    buttons.length === 0 ? [] : [{ type: 'actions', elements: buttons.slice(0, 25) }],
    [{ type: 'context', elements: [mrkdwnTextObject(footerText(view))] }],
  ];
  // A message that is too large loses its least important parts, and never its question or buttons.
  for (const part of [steps, status, cause]) if (JSON.stringify(parts).length > maxJson) part.length = 0;
  return parts.flat();
}

/** The answer to `/zonewright explain`. It has the cause even if the operation is not blocked yet. */
export function renderExplanation(view: OperationView, unpolled: readonly string[]): SlackMessage {
  const { text, blocks } = renderOperationMessage({ ...view, unpolled, isRequested: true }, MAX_REPLY_JSON);
  const { decisions } = view.explanation;
  const earlier =
    decisions.length > MAX_DECISIONS
      ? [`${decisions.length - MAX_DECISIONS} earlier answers are not shown`]
      : [];
  const answers = decisions
    .slice(-MAX_DECISIONS)
    .map(
      ({ question, choice, ...by }) =>
        `${formatUserMention(by)} answered ${inlineCode(question)} with ${inlineCode(choice)}`,
    );
  return { text, blocks: [...blocks, ...linesBlock([...earlier, ...answers])] };
}

/** The answer to `/zonewright list`. Blocked operations come first. */
export function renderOperationList(open: readonly OperationSummary[]): SlackMessage {
  const text = open.length === 0 ? 'No operation is open' : `Open operations: ${open.length}`;
  const lines = open
    .toSorted((a, b) => Number(b.state === 'blocked') - Number(a.state === 'blocked'))
    .slice(0, MAX_LISTED)
    .map(
      ({ id, type, state, headline = '' }) =>
        `*${state}* ${type} ${inlineCode(id)} ${shortText(printable(headline), 300)}`,
    );
  const rest = open.length - lines.length;
  const more = rest === 0 ? [] : [`and ${rest} more; ${inlineCode('zonewright op list')} shows them`];
  return { text, blocks: [text, ...lines, ...more].map(sectionBlock) };
}

const shortText = (text: string, maxLength: number): string => truncateEscaped(escapeMrkdwn(text), maxLength);

const linesBlock = (lines: readonly string[]): object[] =>
  lines.length === 0 ? [] : [sectionBlock(lines.join('\n'))];

const titleText = ({ state, type, operation, zone }: Explanation): string =>
  `${STATE_EMOJI[state]} *${type}* ${inlineCode(truncate(operation, 300))}${zone === undefined ? '' : ` in *${shortText(zone, 300)}*`}: *${state}*`;

function statusLines(explanation: Explanation): string[] {
  const { state, headline, question } = explanation;
  const { waits, pause } = noticesOf(explanation, SLACK_STYLE);
  const needsHeadline = waits.length === 0 && question === undefined && headline !== state;
  return [...(needsHeadline ? [shortText(headline, 2_000)] : []), ...linesOf(pause, firstNotices(waits))];
}

/** While all is well, checks and progress are left out, because they would change the message on every poll. */
function causeLines({ explanation, unpolled, isRequested }: OperationView): string[] {
  const { state, waits, retries = [] } = explanation;
  const isInFull = isRequested || state === 'blocked' || waits.some(({ child }) => child !== undefined);
  if (isInFull) return linesOf(causeOf(noticesOf(explanation, SLACK_STYLE, unpolled)));
  const { checks } = noticesOf(
    { ...explanation, retries: retries.filter(isRetryCausedByError) },
    SLACK_STYLE,
  );
  return linesOf(firstNotices(checks)).map((line) => `:warning: ${line}`);
}

const reasonSuffix = (reason: string): string => (reason === '' ? '' : `: ${escapeMrkdwnLine(reason)}`);

const questionText = ({ text, deadline, default: fallback }: OperationQuestion): string =>
  `:question: *${shortText(text, 2_700)}*\ndefault if not answered by ${slackDate(deadline)}: ${inlineCode(fallback)}`;

/** Renders an operation's steps. Running steps show no duration, because it would change the message on every poll. */
function stepsBlock(progress: OperationProgress | undefined): object[] {
  if (progress === undefined || progress.steps.length === 0) return [];
  // Shortened first, because measuring the width of long non-ASCII text is slow.
  const steps = progress.steps.map((step) => ({
    ...step,
    summary: step.summary === step.step ? step.summary : truncate(step.summary, MAX_STEP_WIDTH),
    error: truncate(step.error ?? '', MAX_STEP_WIDTH),
  }));
  const lines = drawStepTree(steps, { colors: NO_COLORS, maxLines: MAX_STEP_LINES });
  return [sectionBlock(codeBlock(lines.map((line) => truncate(line, MAX_STEP_WIDTH)).join('\n')))];
}

function footerText({ explanation, startedAt, endedAt, link: url }: OperationView): string {
  const { approvedBy } = explanation;
  const isApprovedByAnother = approvedBy !== undefined && approvedBy.actor !== explanation.actor;
  const parts = [
    `started by ${formatUserMention(explanation)} ${slackDate(startedAt)}${truncateEscaped(reasonSuffix(explanation.reason), 500)}`,
    ...(isApprovedByAnother ? [`approved by ${formatUserMention(approvedBy)}`] : []),
    ...(endedAt === undefined ? [] : [`ended ${slackDate(endedAt)}`]),
    ...(url === undefined ? [] : [slackLink(url, 'Temporal UI')]),
  ];
  return truncateEscaped(parts.join(' · '), 2_000);
}
