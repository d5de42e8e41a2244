/** Shows an operation's progress: redrawn in place on a terminal, and as one line per change otherwise. */
import { createColors } from 'picocolors';
import { formatDuration } from '../../domain/durations.ts';
import {
  formatPausedBy,
  type Explanation,
  type OperationQuestion,
  type ActivityRetry,
  type StepView,
} from '../../domain/explain.ts';
import { zoneFileLines } from '../../domain/resources/dns-records.ts';
import { reasonSuffix } from '../../domain/text/actors.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import { formatDeadlineTime, formatTime } from '../../domain/text/time.ts';
import { isRetryCausedByError } from '../runs/retries.ts';
import { wrapToColumns } from '../../planning/text/columns.ts';
import type { ProgressScreen, ScreenState } from './presenter.ts';
import { drawStepTree, STEP_SYMBOLS, NO_COLORS, type Colors } from './progress-tree.ts';
import { drawTrafficTable } from './traffic-table.ts';

const ESC = String.fromCharCode(27);
const MIN_TREE_LINES = 8;

export const openProgressScreen = (plain = false): ProgressScreen =>
  !plain && process.stderr.isTTY && process.env['TERM'] !== 'dumb' ? new LiveScreen() : new PlainScreen();

/** Colours for stderr; disabled with `NO_COLOR` or without a terminal. */
export const stderrColors = (): Colors =>
  process.stderr.isTTY && !process.env['NO_COLOR'] ? createColors(true) : NO_COLORS;

/** Lines that describe one reason why an operation is not advancing. */
interface Notice {
  readonly lines: readonly string[];
  /** Identifies the notice across polls, so that it is printed once. It changes only if the reason changes. */
  readonly key: string;
  /** Whether the notice can disappear and return as an activity is retried. */
  readonly recurs: boolean;
}

/**
 * Returns the reasons why an operation is not advancing: its waits, retries, pause and open question.
 *
 * @param live include attempt numbers and the time left, which suit a display that is redrawn or printed once
 */
function noticesOf(explanation: Explanation, live: boolean): Notice[] {
  const { operation, waits, progress = [], retries = [], question, paused } = explanation;
  const formatDeadline = live ? formatDeadlineTime : atUtc;
  const notices: Notice[] = [];
  for (const { what, since, until, then, toAdd = [] } of waits) {
    const line = `waiting for ${what} since ${formatTime(since)}${until ? `, until ${formatDeadline(until)}` : ''}${then ? `; then ${then}` : ''}`;
    const records = toAdd.flatMap(zoneFileLines);
    notices.push({
      lines: [line, ...records],
      key: ['wait', withoutCounters(what), ...records].join(' '),
      recurs: true,
    });
  }
  for (const line of progress)
    notices.push({ lines: [line], key: `progress ${withoutCounters(line)}`, recurs: false });
  for (const retry of retries) {
    const key = `retry ${retry.activity} ${retry.type} ${withoutCounters(firstLine(retry.error))}`;
    notices.push({ lines: [retryLine(retry, live)], key, recurs: true });
  }
  if (paused) {
    const line = `paused by ${formatPausedBy(paused)} at ${formatTime(paused.since)}${reasonSuffix(paused.reason)}`;
    notices.push({ lines: [line], key: `pause ${paused.since}`, recurs: false });
  }
  if (question) {
    const lines = questionLines(operation, question, formatDeadline);
    notices.push({ lines, key: `question ${question.id}`, recurs: false });
  }
  return notices;
}

const TIME = /\b(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:\.\d+)?Z?/g;
const DURATION = /(?<![\w@./:-])(?:\d+(?:\.\d+)? ?(?:ms|s|min|m|h|d)\b ?)+/g;
/** A number that is neither an HTTP status nor part of a name or address, such as `worker-2`, `web@7` or `10.0.0.1`. */
const COUNTER = /(?<![\w@./:-]|\b(?:HTTP|status|answers|returned) )\d+(?:[./]\d+)?(?![\w@-]|[./:]\w)/g;

const withoutCounters = (text: string): string =>
  text.replaceAll(TIME, '#').replaceAll(DURATION, '#').replaceAll(COUNTER, '#');

const firstLine = (text: string): string => text.split('\n')[0] ?? '';

/** Formats an operation's waits, retries, pause and open question. */
export const formatOperationWaitLines = (explanation: Explanation): string[] =>
  noticesOf(explanation, true).flatMap(({ lines }) => lines.map(printableMessage));

/** Formats a question, the command that answers it, and its default answer. */
export const questionLines = (
  operation: string,
  question: OperationQuestion,
  formatDeadline = formatDeadlineTime,
): string[] => [
  `asks: ${printableMessage(question.text)}`,
  `answer with: zonewright op decide ${operation} <${question.choices.join('|')}>`,
  `if unanswered by ${formatDeadline(question.deadline)}: ${question.default}`,
];

function retryLine(retry: ActivityRetry, withAttempt: boolean): string {
  const { activity, attempt, error, since, until, next } = retry;
  const times = since && until ? ` since ${formatTime(since)}, retrying until ${atUtc(until)}` : '';
  const line = `${isRetryCausedByError(retry) ? `${activity} failing${times}` : 'last check'}: ${firstLine(error)}`;
  if (!withAttempt) return line;
  return `${line} (attempt ${attempt}${next === undefined ? ' now' : `: ${formatDeadlineTime(next)}`})`;
}

export const formatUnpolledQueueWarning = (queue: string): string =>
  `No Temporal worker is polling task queue "${queue}": its tasks will wait until one does.`;

const atUtc = (iso: string): string => `${formatTime(iso)} UTC`;

class LiveScreen implements ProgressScreen {
  #height = 0;

  show(shown: ScreenState): void {
    const { columns, rows } = process.stderr;
    // Both are 0 if the terminal's size is unknown.
    const [width, height] = [(columns || 80) - 1, (rows || 24) - 1];
    this.#draw(renderProgressFrame(shown, { colors: stderrColors(), now: Date.now(), width, height }));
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

/** Renders one frame for a terminal of this size. Step lines are truncated; waits and questions are wrapped. */
export function renderProgressFrame(
  { progress, explanation, unpolled, traffic = [] }: ScreenState,
  frame: Frame,
): string[] {
  const { colors, now, width, height } = frame;
  const messages = [
    ...(explanation ? formatOperationWaitLines(explanation) : []),
    ...unpolled.map(formatUnpolledQueueWarning),
  ];
  const waits = messages.flatMap((line) => wrapToColumns(line, width)).map((line) => colors.yellow(line));
  const room = height - waits.length;
  const table = drawTrafficTable(traffic, { colors, width, maxLines: room - MIN_TREE_LINES });
  const tree = progress
    ? drawStepTree(progress.steps, {
        colors,
        now,
        width,
        maxLines: Math.max(MIN_TREE_LINES, room - table.length),
      })
    : wrapToColumns('no Temporal worker is responding; the operation continues when one does', width).map(
        colors.dim,
      );
  return [...tree, ...table, ...waits].slice(-height);
}

/** Prints one line per change, for logs and pipes. A wait is printed once, and again only when its reason changes. */
export class PlainScreen implements ProgressScreen {
  readonly #states = new Map<string, StepView['state']>();
  readonly #stream: Pick<NodeJS.WritableStream, 'write'>;
  #printed = new Map<string, Notice>();

  constructor(stream: Pick<NodeJS.WritableStream, 'write'> = process.stderr) {
    this.#stream = stream;
  }

  show({ progress, explanation, unpolled }: ScreenState): void {
    const changed = (progress?.steps ?? []).filter(
      ({ step, state }) => state !== 'waiting' && this.#states.get(step) !== state,
    );
    for (const step of changed) this.#printStep(step);
    const notices: Notice[] = [
      ...(explanation ? noticesOf(explanation, false) : []),
      ...unpolled.map((queue) => ({
        lines: [formatUnpolledQueueWarning(queue)],
        key: `queue ${queue}`,
        recurs: false,
      })),
    ];
    // A retried activity can alternate between errors, so remember the printed ones until a step changes state.
    const printed = new Map([...this.#printed].filter(([, { recurs }]) => recurs && changed.length === 0));
    for (const notice of notices) {
      if (!this.#printed.has(notice.key) && !printed.has(notice.key))
        for (const line of notice.lines) this.#write(`  ${line}`);
      printed.set(notice.key, notice);
    }
    this.#printed = printed;
  }

  end(): void {
    this.#printed.clear();
  }

  #printStep(step: StepView): void {
    this.#states.set(step.step, step.state);
    const ended = step.state === 'done' || step.state === 'failed';
    const took =
      ended && step.startedAt !== undefined && step.endedAt !== undefined
        ? `  ${formatDuration(Date.parse(step.endedAt) - Date.parse(step.startedAt))}`
        : '';
    const what = step.summary === step.step ? '' : `  ${step.summary}`;
    const error = step.error === undefined ? '' : `  ${step.error}`;
    this.#write(
      `${STEP_SYMBOLS[step.state]} ${step.step}${what}${took}${step.made ? `  ${step.made}` : ''}${error}`,
      // Use the step's own time, because the user may have attached after it ended.
      step.endedAt ?? step.startedAt,
    );
  }

  #write(line: string, at = new Date().toISOString()): void {
    this.#stream.write(`${at.slice(11, 19)} ${printableMessage(line)}\n`);
  }
}
