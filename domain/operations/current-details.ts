/** The text of an operation's Current Details in the Temporal UI: its status, and the signals that it accepts now. */
import type { Explanation, OperationQuestion, RefusedSignal } from '../explain.ts';
import { escapeMarkdown } from '../text/markdown.ts';
import { formatUtcTime } from '../text/time.ts';
import type { ObservedCause } from './cause.ts';
import { ANSWER_MESSAGES } from './control-messages.ts';
import { noticesOf, type NoticeStyle } from './notices.ts';
import { currentDetailsPath, workflowPath } from './ui-paths.ts';

/** What a user of the Temporal UI needs to know in addition to the explanation. */
export interface SignalStatus {
  readonly namespace: string;
  /** The latest signals that were not applied, newest first. */
  readonly refused: readonly RefusedSignal[];
  /** Set while the open question accepts only answers that name it: the time at which that ends. */
  readonly idRequiredUntil?: string | undefined;
  /** Under an approval policy: the controls and choices that need no proof of identity. */
  readonly unsigned?: readonly string[] | undefined;
  /** Why the waits do not end, once the operation has learned it. */
  readonly cause?: ObservedCause | undefined;
}

const EFFECTS = new Map([
  ['retry', 'try again'],
  ['roll-back', 'undo the changes'],
  ['keep', 'end, and leave the changes in place'],
  ['pause', 'start no new steps'],
  ['resume', 'continue'],
  ['abort', 'stop, and undo the changes'],
]);

const HOW = '_More Actions_ → _Send a Signal_';

const MARKDOWN_STYLE: NoticeStyle = {
  text: escapeMarkdown,
  time: formatUtcTime,
  deadline: formatUtcTime,
  records: (lines) => [`\`\`\`\n${lines.join('\n')}\n\`\`\``],
};

/** The UI shows only the first lines without scrolling, so the cause follows the headline, which has any question's text. */
export function currentDetailsMarkdown(explanation: Explanation, signals: SignalStatus): string {
  const { state, headline, noReturn } = explanation;
  const { waits, pause } = noticesOf(explanation, MARKDOWN_STYLE);
  // Markdown joins lines unless a blank line separates them.
  return [
    `**${state}** — ${escapeMarkdown(headline)}`,
    ...(signals.cause?.lines ?? []).map((line) => `- ${escapeMarkdown(line)}`),
    ...[...waits, ...pause].map(({ lines }) => `- ${lines.join('\n\n')}`),
    ...(noReturn === undefined ? [] : [`- cannot be undone any more: ${escapeMarkdown(noReturn)}`]),
    ...signals.refused.map(
      ({ signal, reason, at }) =>
        `**Signal refused** at ${formatUtcTime(at)}: ${escapeMarkdown(signal)}. ${escapeMarkdown(reason)}`,
    ),
    ...childLinks(explanation, signals),
    ...instructions(explanation, signals),
    ...latestCheckHint(explanation, signals),
    // An indented code block needs no escaping, and no text can end it early.
    ...(explanation.plan === undefined ? [] : ['**Plan**', explanation.plan.replaceAll(/^/gm, '    ')]),
  ].join('\n\n');
}

function latestCheckHint({ state, question }: Explanation, { cause }: SignalStatus): string[] {
  const age = cause?.lines.length ? [`The cause was read at ${formatUtcTime(cause.at)}.`] : [];
  const isLate = state === 'blocked' && question === undefined;
  const hint = [...age, ...(isLate ? ['The _Pending Activities_ tab has the latest check.'] : [])];
  return hint.length === 0 ? [] : [hint.join(' ')];
}

function childLinks({ waits }: Explanation, { namespace, cause }: SignalStatus): string[] {
  const runs = new Map(Object.entries(cause?.childRuns ?? {}));
  const links = [...new Set([...waits.flatMap(({ child }) => child ?? []), ...runs.keys()])].map((child) => {
    const runId = runs.get(child);
    const path =
      runId === undefined ? workflowPath(namespace, child) : currentDetailsPath(namespace, child, runId);
    return `[${escapeMarkdown(child)}](${path})`;
  });
  if (links.length === 0) return [];
  return [
    `A child operation asks its own questions. Read and answer them on its page: ${links.join(', ')} (also on the _Relationships_ tab).`,
  ];
}

function instructions({ operation, question, youCan }: Explanation, signals: SignalStatus): string[] {
  const { idRequiredUntil, unsigned } = signals;
  const choices = question?.choices ?? [];
  // The choice `abort` ends the operation too, so the control of that name is not listed beside it.
  const controls = youCan.filter((one) => !one.startsWith('decide ') && !choices.includes(one));
  const isAllowed = (action: string): boolean => unsigned?.includes(action) ?? true;
  const list = [
    ...choices.filter(isAllowed).map((choice) => answerLine(choice, question, idRequiredUntil !== undefined)),
    ...controls.filter(isAllowed).map((control) => `- \`${control}\`${effectOf(control)}`),
  ];
  const commands = [
    ...choices.filter((one) => !isAllowed(one)).map((one) => `decide ${operation} ${one}`),
    ...controls.filter((one) => !isAllowed(one)).map((one) => `${one} ${operation}`),
  ].map((command) => `- \`zonewright op ${command.replaceAll(/[`\s]/g, ' ')}\``);
  const lines: string[] = [];
  if (list.length > 0)
    lines.push(`Send a signal (${HOW}), with no data unless it is shown:`, list.join('\n'));
  if (commands.length > 0)
    lines.push(
      'The approval policy needs your identity for these, so use Slack or run:',
      commands.join('\n'),
    );
  if (question === undefined) return lines;
  if (idRequiredUntil !== undefined)
    lines.push(
      `An earlier question had the same choices, so answers need this one's id until ${formatUtcTime(idRequiredUntil)}.`,
    );
  return [
    ...lines,
    `If question \`${question.id}\` has no answer by ${formatUtcTime(question.deadline)}: \`${question.default}\`.`,
  ];
}

function answerLine(choice: string, question: OperationQuestion | undefined, needsId: boolean): string {
  const id = needsId ? question?.id : undefined;
  const hasSignal = ANSWER_MESSAGES.some((name) => name === choice);
  const data = hasSignal ? id : id === undefined ? choice : { question: id, choice };
  const withData = data === undefined ? '' : ` with data \`${JSON.stringify(data)}\``;
  return `- \`${hasSignal ? choice : 'decide'}\`${withData}${hasSignal ? effectOf(choice) : ''}`;
}

const effectOf = (action: string): string => (EFFECTS.has(action) ? `: ${EFFECTS.get(action)}` : '');
