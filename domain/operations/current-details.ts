/** The text of an operation's Current Details in the Temporal UI: its status, and the signals that it accepts now. */
import {
  operationStatusMarkdown,
  type Explanation,
  type OperationQuestion,
  type RefusedSignal,
} from '../explain.ts';
import { escapeMarkdown } from '../text/markdown.ts';
import { ANSWER_MESSAGES } from './control-messages.ts';

/** What a user of the Temporal UI needs to know in addition to the explanation. */
export interface SignalStatus {
  readonly namespace: string;
  /** The latest signals that were not applied, newest first. */
  readonly refused: readonly RefusedSignal[];
  /** Set while the open question accepts only answers that name it: the time at which that ends. */
  readonly idRequiredUntil?: string | undefined;
  /** Under an approval policy: the controls and choices that need no proof of identity. */
  readonly unsigned?: readonly string[] | undefined;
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

export function currentDetailsMarkdown(explanation: Explanation, signals: SignalStatus): string {
  // The headline has the question's text.
  const { question: _question, ...status } = explanation;
  return [
    operationStatusMarkdown({ ...status, youCan: [] }),
    ...signals.refused.map(
      ({ signal, reason, at }) =>
        `**Signal refused** at ${timeOf(at)}: ${escapeMarkdown(signal)}. ${escapeMarkdown(reason)}`,
    ),
    ...childLinks(explanation, signals),
    ...instructions(explanation, signals),
    // An indented code block needs no escaping, and no text can end it early.
    ...(explanation.plan === undefined ? [] : ['**Plan**', explanation.plan.replaceAll(/^/gm, '    ')]),
  ].join('\n\n');
}

function childLinks({ waits }: Explanation, { namespace }: SignalStatus): string[] {
  const links = waits.flatMap(({ child }) =>
    child === undefined
      ? []
      : `[${escapeMarkdown(child)}](/namespaces/${namespace}/workflows/${encodeURIComponent(child)})`,
  );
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
      `An earlier question had the same choices, so answers need this one's id until ${timeOf(idRequiredUntil)}.`,
    );
  return [
    ...lines,
    `If question \`${question.id}\` has no answer by ${timeOf(question.deadline)}: \`${question.default}\`.`,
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

const timeOf = (iso: string): string => `${iso.slice(0, 19).replace('T', ' ')} UTC`;
