/** Formats an operation's status for `op explain` and `op show`. */
import { stringify } from 'yaml';
import type { Explanation, StepView } from '../../domain/explain.ts';
import { linesOf } from '../../domain/operations/notices.ts';
import { formatUserIdentity, reasonSuffix } from '../../domain/text/actors.ts';
import { formatTable } from '../../planning/text/table.ts';
import type { OperationStatusWithSource } from '../runs/explain.ts';
import { formatTime } from '../../domain/text/time.ts';
import { printable, printableMessage } from '../../domain/text/printable.ts';
import { formatOperationWaitLines, terminalNotices } from './screen.ts';

/** Formats the line that names the user or schedule that started an operation, and the reason given. */
export const formatStartedBy = (explanation: Pick<Explanation, 'actor' | 'actorName' | 'reason'>): string =>
  `started by ${formatUserIdentity(explanation)}${reasonSuffix(explanation.reason)}`;

/** Formats one line for each question of an operation that has been answered. */
export const answeredQuestionLines = ({ decisions }: Pick<Explanation, 'decisions'>): string[] =>
  decisions.map(
    ({ question, choice, at, reason, ...by }) =>
      `decided: ${question}: ${choice} (${formatUserIdentity(by)}, ${formatTime(at)}${reasonSuffix(reason)})`,
  );

/** The operation's result as YAML; empty if it has none. */
export const formatOperationResult = (result: unknown): string =>
  result === undefined || result === null ? '' : stringify(result).trimEnd();

/** Formats a step that is running or being undone. An undo gets no time, since `startedAt` is the step's own start. */
const stepLine = ({ state, summary, startedAt }: StepView): string =>
  state === 'undoing'
    ? `being undone: ${printable(summary)}`
    : `running: ${printable(summary)}${startedAt ? ` since ${formatTime(startedAt)}` : ''}`;

/** The DNS records that the user must add, as a table for copying into a DNS provider's form. */
function recordsToAdd({ waits }: Pick<Explanation, 'waits'>): string[] {
  const records = waits.flatMap(({ toAdd = [] }) => toAdd);
  if (records.length === 0) return [];
  const rows = records.flatMap(({ name, type, ttlSeconds, values }) =>
    values.map((value) => [name, type, String(ttlSeconds), value]),
  );
  return ['', formatTable(['name', 'type', 'ttl', 'value'], rows), ''];
}

export function formatExplainOutput(explained: OperationStatusWithSource): string {
  const { explanation, from, queue, steps = [], result, unpolled } = explained;
  const { operation, type, zone, state } = explanation;
  const { controls, workers } = terminalNotices(explanation, unpolled);
  const headline = printableMessage(explanation.headline);
  const status = headline === state ? state : `${state}, ${headline}`;
  return [
    `${operation} (${type}${zone === undefined ? '' : `, zone ${zone}`}): ${status}`,
    formatStartedBy(explanation),
    ...steps.map(stepLine),
    // Skip the line that repeats the headline, such as an open question.
    ...formatOperationWaitLines(explanation).filter((line) => line !== headline),
    ...recordsToAdd(explanation),
    ...(explanation.plan === undefined ? [] : ['', printableMessage(explanation.plan), '']),
    ...linesOf(controls),
    ...answeredQuestionLines(explanation),
    ...(state === 'done' && formatOperationResult(result) !== '' ? [formatOperationResult(result)] : []),
    ...linesOf(workers),
    ...(from === 'memo'
      ? [`No Temporal worker on task queue "${queue}" responded; this is the last reported status.`]
      : []),
    ...(from === 'record' ? ['read from the zone store: Temporal no longer has this operation'] : []),
  ].join('\n');
}
