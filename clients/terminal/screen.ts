/** Where the progress of an operation is shown: redrawn in place on a terminal, a line per change elsewhere. */
import { createColors } from 'picocolors';
import {
  pausedBy,
  type Explanation,
  type Question,
  type Retry,
  type StepView,
} from '../../domain/explain.ts';
import { zoneFileLines } from '../../domain/resources/dns-records.ts';
import { reasonSuffix } from '../../domain/text/people.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import { deadline, moment } from '../../domain/text/time.ts';
import { isFailing } from '../operations/retries.ts';
import { wrapToColumns } from './columns.ts';
import { duration } from './output.ts';
import type { Screen, Shown } from './presenter.ts';
import { drawTree, MARKS, PLAIN, type Colors } from './progress-tree.ts';

const ESC = String.fromCharCode(27);

export const openScreen = (plain = false): Screen =>
  !plain && process.stderr.isTTY && process.env['TERM'] !== 'dumb' ? new LiveScreen() : new PlainScreen();

/** Colours for stderr: not with `NO_COLOR`, not without a terminal. */
export const stderrColors = (): Colors =>
  process.stderr.isTTY && !process.env['NO_COLOR'] ? createColors(true) : PLAIN;

/**
 * What an operation waits for, what fails, and what it asks, as lines.
 *
 * @param at `once` counts attempts and the time until deadlines; otherwise the lines are the same at every look, so that
 * none is written again only because time passes
 */
export function waitLines(explanation: Explanation, at: 'once' | 'every look' = 'every look'): string[] {
  const { operation, waits, progress = [], retries = [], question, paused } = explanation;
  const when = at === 'once' ? deadline : atUtc;
  const lines = waits.flatMap(({ what, since, until, then, toAdd = [] }) => [
    `waits for ${what} since ${moment(since)}${until ? `, until ${when(until)}` : ''}${then ? `; then ${then}` : ''}`,
    ...toAdd.flatMap(zoneFileLines),
  ]);
  lines.push(...progress, ...retries.map((retry) => retryLine(retry, at === 'once')));
  if (paused)
    lines.push(`paused by ${pausedBy(paused)} at ${moment(paused.since)}${reasonSuffix(paused.reason)}`);
  if (question) lines.push(...questionLines(operation, question, when));
  return lines.map(printableMessage);
}

/** What an operation asks, how to answer, and what happens without an answer. */
export const questionLines = (operation: string, question: Question, when = deadline): string[] => [
  `asks: ${printableMessage(question.text)}`,
  `answer with: zonewright op decide ${operation} <${question.choices.join('|')}>`,
  `without an answer until ${when(question.deadline)}: ${question.default}`,
];

function retryLine(retry: Retry, isCounted: boolean): string {
  const { activity, attempt, error, since, until, next } = retry;
  const times = since && until ? ` since ${moment(since)}, tried until ${atUtc(until)}` : '';
  const line = `${isFailing(retry) ? `${activity} fails${times}` : 'so far'}: ${error.split('\n')[0]}`;
  if (!isCounted) return line;
  return `${line} (attempt ${attempt}${next === undefined ? ' now' : `: ${deadline(next)}`})`;
}

export const unpolledLine = (queue: string): string =>
  `No worker polls "${queue}": what waits there does not move until one does.`;

const atUtc = (iso: string): string => `${moment(iso)} UTC`;

class LiveScreen implements Screen {
  #height = 0;

  show(shown: Shown): void {
    const { columns, rows } = process.stderr;
    // A terminal of which nobody knows how large it is has 0 of both.
    const [width, height] = [(columns || 80) - 1, (rows || 24) - 1];
    this.#draw(picture(shown, { colors: stderrColors(), now: Date.now(), width, height }));
  }

  end(): void {
    this.#height = 0;
  }

  #draw(lines: readonly string[]): void {
    const up = this.#height > 0 ? `${ESC}[${this.#height}A` : '';
    const text = lines.map((line) => `${ESC}[2K${line}\n`).join('');
    process.stderr.write(`${up}\r${text}${ESC}[J`);
    this.#height = lines.length;
  }
}

interface Frame {
  readonly colors: Colors;
  readonly now: number;
  readonly width: number;
  readonly height: number;
}

/** What a terminal of this size shows: steps are cut, what people must read goes on in the next line. */
export function picture({ progress, explanation, unpolled }: Shown, frame: Frame): string[] {
  const { colors, now, width, height } = frame;
  const said = [...(explanation ? waitLines(explanation, 'once') : []), ...unpolled.map(unpolledLine)];
  const waits = said.flatMap((line) => wrapToColumns(line, width)).map((line) => colors.yellow(line));
  const tree = progress
    ? drawTree(progress.steps, { colors, now, width, maxLines: Math.max(8, height - waits.length) })
    : wrapToColumns('no worker answers; the operation goes on as soon as one does', width).map(colors.dim);
  return [...tree, ...waits].slice(-height);
}

class PlainScreen implements Screen {
  readonly #states = new Map<string, StepView['state']>();
  #said = new Set<string>();

  show({ progress, explanation, unpolled }: Shown): void {
    for (const step of progress?.steps ?? []) this.#step(step);
    const lines = [...(explanation ? waitLines(explanation) : []), ...unpolled.map(unpolledLine)];
    for (const line of lines) if (!this.#said.has(line)) this.#write(`  ${line}`);
    this.#said = new Set(lines);
  }

  end(): void {
    this.#said.clear();
  }

  #step(step: StepView): void {
    if (step.state === 'waiting' || this.#states.get(step.step) === step.state) return;
    this.#states.set(step.step, step.state);
    const ended = step.state === 'done' || step.state === 'failed';
    const took =
      ended && step.startedAt !== undefined && step.endedAt !== undefined
        ? `  ${duration(Date.parse(step.endedAt) - Date.parse(step.startedAt))}`
        : '';
    const what = step.summary === step.step ? '' : `  ${step.summary}`;
    const error = step.error === undefined ? '' : `  ${step.error}`;
    this.#write(
      `${MARKS[step.state]} ${step.step}${what}${took}${step.made ? `  ${step.made}` : ''}${error}`,
      // Who attaches late reads when it was, not when he came.
      step.endedAt ?? step.startedAt,
    );
  }

  #write(line: string, at = new Date().toISOString()): void {
    process.stderr.write(`${at.slice(11, 19)} ${printableMessage(line)}\n`);
  }
}
