/** Shows an operation's progress: redrawn in place on a terminal, and as one line per change otherwise. */
import { createColors } from 'picocolors';
import { formatDuration } from '../../domain/durations.ts';
import type { Explanation, OperationQuestion, StepView } from '../../domain/explain.ts';
import {
  formatUnpolledQueueWarning,
  linesOf,
  noticesOf,
  questionNotice,
  type Notice,
  type Notices,
  type NoticeStyle,
} from '../../domain/operations/notices.ts';
import { printableMessage } from '../../domain/text/printable.ts';
import { formatDeadlineTime, formatTime } from '../../domain/text/time.ts';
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

/** For a display that is redrawn or printed once. */
const LIVE_STYLE: NoticeStyle = {
  text: printableMessage,
  time: formatTime,
  deadline: formatDeadlineTime,
  showsAttempts: true,
};
/** For a log, whose lines must stay true. */
const LOG_STYLE: NoticeStyle = {
  text: printableMessage,
  time: formatTime,
  deadline: (iso) => `${formatTime(iso)} UTC`,
};

export const terminalNotices = (explanation: Explanation, unpolled?: readonly string[]): Notices =>
  noticesOf(explanation, LIVE_STYLE, unpolled);

/** Formats an operation's waits, retries, pause and open question. */
export function formatOperationWaitLines(explanation: Explanation): string[] {
  const { waits, progress, checks, pause, question } = terminalNotices(explanation);
  return linesOf(waits, progress, checks, pause, question).map(printableMessage);
}

/** Formats a question, the command that answers it, and its default answer. */
export const questionLines = (operation: string, question: OperationQuestion): readonly string[] =>
  questionNotice(operation, question, LIVE_STYLE).lines;

interface LoggedNotice extends Notice {
  /** Whether the notice can disappear and return as an activity is retried. */
  readonly recurs?: true;
}

function loggedNotices(explanation: Explanation): LoggedNotice[] {
  const { waits, progress, checks, pause, question } = noticesOf(explanation, LOG_STYLE);
  const recurring = (notice: Notice): LoggedNotice => ({ ...notice, recurs: true });
  return [...waits.map(recurring), ...progress, ...checks.map(recurring), ...pause, ...question];
}

class LiveScreen implements ProgressScreen {
  #height = 0;

  show(shown: ScreenState): void {
    const { columns, rows } = process.stderr;
    // Both are 0 if the terminal's size is unknown.
    const width = (columns || 80) - 1;
    const height = (rows || 24) - 1;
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
  #printed = new Map<string, LoggedNotice>();

  constructor(stream: Pick<NodeJS.WritableStream, 'write'> = process.stderr) {
    this.#stream = stream;
  }

  show({ progress, explanation, unpolled }: ScreenState): void {
    const changed = (progress?.steps ?? []).filter(
      ({ step, state }) => state !== 'waiting' && this.#states.get(step) !== state,
    );
    for (const step of changed) this.#printStep(step);
    const notices: LoggedNotice[] = [
      ...(explanation ? loggedNotices(explanation) : []),
      ...unpolled.map((queue) => ({
        lines: [formatUnpolledQueueWarning(queue)],
        key: `queue ${queue}`,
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
