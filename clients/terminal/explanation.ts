/** What an operation says of itself, as lines. */
import { stringify } from 'yaml';
import type { Explanation, StepView } from '../../domain/explain.ts';
import { personName, reasonSuffix } from '../../domain/text/people.ts';
import type { Explained } from '../operations/explain.ts';
import { moment } from '../../domain/text/time.ts';
import { printable, printableMessage } from '../../domain/text/printable.ts';
import { table } from './output.ts';
import { unpolledLine, waitLines } from './screen.ts';

/** Who wanted it and why. */
export const startedLine = (explanation: Pick<Explanation, 'actor' | 'actorName' | 'reason'>): string =>
  `started by ${personName(explanation)}${reasonSuffix(explanation.reason)}`;

/** What people decided about it. */
export const decisionLines = ({ decisions }: Pick<Explanation, 'decisions'>): string[] =>
  decisions.map(
    ({ question, choice, at, reason, ...by }) =>
      `decided: ${question}: ${choice} (${personName(by)}, ${moment(at)}${reasonSuffix(reason)})`,
  );

/** What came of it, a line for each thing; nothing where it gives nothing. */
export const resultText = (result: unknown): string =>
  result === undefined || result === null ? '' : stringify(result).trimEnd();

/** When it was made is not since when it is undone. */
const stepLine = ({ state, summary, startedAt }: StepView): string =>
  state === 'undoing'
    ? `being undone: ${printable(summary)}`
    : `at work: ${printable(summary)}${startedAt ? ` since ${moment(startedAt)}` : ''}`;

/** For whoever has to type them into a form. */
function recordsToAdd({ waits }: Pick<Explanation, 'waits'>): string[] {
  const records = waits.flatMap(({ toAdd = [] }) => toAdd);
  if (records.length === 0) return [];
  const rows = records.flatMap(({ name, type, ttlSeconds, values }) =>
    values.map((value) => [name, type, String(ttlSeconds), value]),
  );
  return ['', table(['name', 'type', 'ttl', 'value'], rows), ''];
}

export function explainText(explained: Explained): string {
  const { explanation, from, queue, steps = [], result, unpolled } = explained;
  const { operation, type, zone, state, youCan } = explanation;
  const headline = printableMessage(explanation.headline);
  const says = headline === state ? state : `${state}, ${headline}`;
  return [
    `${operation} (${type}${zone === undefined ? '' : `, zone ${zone}`}): ${says}`,
    startedLine(explanation),
    ...steps.map(stepLine),
    // What it asks is in the first line already.
    ...waitLines(explanation, 'once').filter((line) => line !== headline),
    ...recordsToAdd(explanation),
    ...(youCan.length > 0 ? [`you can: ${youCan.join(', ')}`] : []),
    ...decisionLines(explanation),
    ...(state === 'done' && resultText(result) !== '' ? [resultText(result)] : []),
    ...unpolled.map(unpolledLine),
    ...(from === 'memo' ? [`No worker of "${queue}" answered; this is what the operation said last.`] : []),
    ...(from === 'record' ? ['from its record: Temporal does not know it any more'] : []),
  ].join('\n');
}
