/** Draws an operation's steps as a tree with durations, grouped by the part of the step id before the first slash. */
import { formatDuration } from '../../domain/durations.ts';
import type { StepView } from '../../domain/explain.ts';
import { toSingleLineCell, displayWidth, cutToColumns } from '../../planning/text/columns.ts';

export interface Colors {
  readonly green: (text: string) => string;
  readonly red: (text: string) => string;
  readonly yellow: (text: string) => string;
  readonly dim: (text: string) => string;
}

export const NO_COLORS: Colors = { green: String, red: String, yellow: String, dim: String };

export interface StepTreeOptions {
  readonly colors: Colors;
  /** Current time in epoch milliseconds, for the elapsed time of running steps. If absent, they show no time. */
  readonly now?: number;
  /** Maximum number of lines. To fit, finished step groups are collapsed first, then all that are not running. */
  readonly maxLines: number;
  /** Maximum line width. A step's summary may be truncated; the id of its resource is shown whole or not at all. */
  readonly width?: number | undefined;
}

export const STEP_SYMBOLS: Readonly<Record<StepView['state'], string>> = {
  waiting: '·',
  running: '▸',
  done: '✓',
  failed: '✗',
  undoing: '↶',
  undone: '−',
  left: '!',
};

interface Group {
  readonly name: string;
  readonly steps: readonly StepView[];
}

export function drawStepTree(steps: readonly StepView[], options: StepTreeOptions): string[] {
  const groups = groupsOf(steps);
  const open = groups.flatMap((group) => groupLines(group, options, false));
  if (open.length <= options.maxLines) return open;
  const folded = groups.flatMap((group) => groupLines(group, options, stateOf(group.steps) === 'done'));
  if (folded.length <= options.maxLines) return folded;
  const closed = groups.flatMap((group) => groupLines(group, options, stateOf(group.steps) !== 'running'));
  if (closed.length <= options.maxLines) return closed;
  return [
    ...closed.slice(0, options.maxLines - 1),
    options.colors.dim(`  … ${closed.length - options.maxLines + 1} more`),
  ];
}

function groupsOf(steps: readonly StepView[]): Group[] {
  const groups = new Map<string, StepView[]>();
  for (const step of steps) {
    const [name = ''] = step.step.split('/');
    groups.getOrInsert(name, []).push(step);
  }
  return [...groups].map(([name, members]) => ({ name, steps: members }));
}

function groupLines({ name, steps }: Group, options: StepTreeOptions, folded: boolean): string[] {
  const [only] = steps;
  if (steps.length === 1 && only) return [stepLine(only, options, only.step, '')];
  const done = steps.filter((step) => step.state === 'done').length;
  const state = stateOf(steps);
  const count = state === 'done' ? `${steps.length}` : `${done} of ${steps.length}`;
  const head = `${colorByState(state, STEP_SYMBOLS[state], options.colors)} ${name} ${options.colors.dim(`(${count}) ${spanOf(steps, options.now)}`)}`;
  if (folded) return [head.trimEnd()];
  return [
    head.trimEnd(),
    ...steps.map((step) => stepLine(step, options, step.step.slice(name.length + 1), '  ')),
  ];
}

function stepLine(step: StepView, options: StepTreeOptions, name: string, indent: string): string {
  const { colors, now, width = Infinity } = options;
  const mark = colorByState(step.state, STEP_SYMBOLS[step.state], colors);
  const time = spanOf([step], now);
  const free = width - indent.length - 2 - displayWidth(name);
  const ends = [toSingleLineCell(step.made ?? ''), '…'].map((resourceId) =>
    [time, resourceId].map(withGap).join(''),
  );
  const end = ends.find((text) => displayWidth(text) <= free) ?? '';
  const room = free - displayWidth(end);
  const failure = step.state === 'failed' ? (step.error?.split('\n')[0] ?? '') : '';
  const error = fitOrDrop(withGap(failure), room);
  const summary =
    step.summary === step.step ? '' : fitOrDrop(withGap(step.summary), room - displayWidth(error));
  return `${indent}${mark} ${name}${summary}${colors.dim(end)}${error === '' ? '' : colors.red(error)}`;
}

const withGap = (text: string): string => (text === '' ? '' : `  ${text}`);

/** Truncates the text, or drops it if only a few letters would fit. */
const fitOrDrop = (text: string, room: number): string =>
  room < 8 ? '' : cutToColumns(toSingleLineCell(text), room);

/** The state of a group: the most significant state among its steps. */
function stateOf(steps: readonly StepView[]): StepView['state'] {
  const order: readonly StepView['state'][] = ['left', 'failed', 'undoing', 'running'];
  const worst = order.find((state) => steps.some((step) => step.state === state));
  if (worst !== undefined) return worst;
  const [first] = steps;
  if (first && steps.every((step) => step.state === first.state)) return first.state;
  // A replacement creates some resources of a group and removes others.
  if (steps.every((step) => step.state !== 'waiting')) return 'done';
  return steps.some((step) => step.state === 'done') ? 'running' : 'waiting';
}

function spanOf(steps: readonly StepView[], now: number | undefined): string {
  const runs = steps.some(({ startedAt, endedAt }) => startedAt !== undefined && endedAt === undefined);
  if (runs && now === undefined) return '';
  const starts = steps.flatMap(({ startedAt }) => (startedAt === undefined ? [] : [Date.parse(startedAt)]));
  if (starts.length === 0) return '';
  const ends = steps.map(({ startedAt, endedAt }) => {
    if (endedAt !== undefined) return Date.parse(endedAt);
    return startedAt === undefined ? 0 : (now ?? 0);
  });
  return formatDuration(Math.max(0, Math.max(...ends) - Math.min(...starts)));
}

export function colorByState(state: StepView['state'], text: string, colors: Colors): string {
  if (state === 'done') return colors.green(text);
  if (state === 'failed' || state === 'left') return colors.red(text);
  if (state === 'waiting' || state === 'undone') return colors.dim(text);
  return colors.yellow(text);
}
