/** Draws an operation's timeline: its steps, decisions, waits, retries and open question. */
import { formatDuration } from '../../domain/durations.ts';
import {
  formatPausedBy,
  type AnsweredQuestion,
  type Explanation,
  type StepView,
} from '../../domain/explain.ts';
import { formatTime } from '../../domain/text/time.ts';
import { formatUserIdentity } from '../../domain/text/actors.ts';
import { isRetryCausedByError } from '../../domain/operations/notices.ts';
import type { Documents } from '../terminal/documents.ts';
import {
  escapeXml,
  truncateToWidth,
  TEXT_COLOR,
  BACKGROUND_COLOR,
  MUTED_COLOR,
  svgDocument,
  svgText,
  textWidth,
} from './svg.ts';

const MARGIN = 20;
/** Column widths: labels, bars and durations. */
const LABEL_WIDTH = 500;
const BAR_WIDTH = 520;
const STATUS_WIDTH = 180;
const LEFT = MARGIN + LABEL_WIDTH;
const WIDTH = LEFT + BAR_WIDTH + STATUS_WIDTH + MARGIN;
const TOP = 86;
const ROW = 22;
const INDENT = 14;

const COLORS: Readonly<Record<TimelineRowKind, string>> = {
  done: '#3f9d6b',
  running: '#3b7ddd',
  waits: '#e0a100',
  failed: '#c9372c',
  undone: '#94a3b8',
  decided: TEXT_COLOR,
};

interface Line extends TimelineRow {
  readonly y: number;
}

/** Draws an operation's timeline as SVG. @param now the current time in milliseconds since the epoch */
export function drawTimeline(shown: OperationDocument, now: number): string {
  const { operation } = shown;
  let bottom = TOP;
  const lines = rowsOf(shown, now).map((row): Line => {
    const y = bottom;
    bottom += row.note === undefined ? ROW : 2 * ROW - 6;
    return { ...row, y };
  });
  const from = Date.parse(operation.startedAt);
  const to = Math.max(from + 1_000, Date.parse(operation.endedAt ?? new Date(now).toISOString()));
  const at = (ms: number): number =>
    LEFT + Math.round((BAR_WIDTH * (Math.min(to, Math.max(from, ms)) - from)) / (to - from));
  return svgDocument({ width: WIDTH, height: bottom + MARGIN }, `Timeline of ${operation.operation}`, [
    ...drawHead(shown),
    ...ticks(from, to).map((ms) => drawTick(at(ms), ms, to - from, bottom)),
    ...lines.flatMap(({ kind, from = 0 }) => (kind === 'decided' ? drawDecisionLine(at(from), bottom) : [])),
    ...lines.map((line) => drawLine(line, at)),
  ]);
}

function drawHead({ operation }: OperationDocument): string[] {
  const { operation: name, type, state, actor = 'an unknown user', zone, startedAt } = operation;
  const started = `started ${startedAt.slice(0, 16).replace('T', ' ')} UTC by ${actor}`;
  const about = [type, zone, state, started].filter((one) => one !== undefined);
  const title = truncateToWidth(name, 16, WIDTH / 2);
  const room = WIDTH - 3 * MARGIN - textWidth(title, 16);
  return [
    svgText(MARGIN, 32, 16, TEXT_COLOR, title, ' font-weight="bold"'),
    svgText(
      WIDTH - MARGIN,
      32,
      12,
      MUTED_COLOR,
      truncateToWidth(about.join(', '), 12, room),
      ' text-anchor="end"',
    ),
  ];
}

function drawLine({ kind, words, from, to, status, note, y }: Line, at: (ms: number) => number): string {
  const x = at(from ?? 0);
  const bar = `<rect x="${x}" y="${y + 4}" width="${Math.max(3, at(to ?? 0) - x)}" height="13" rx="3" fill="${COLORS[kind]}"><title>${escapeXml(`${words}: ${status}`)}</title></rect>`;
  const color = kind === 'failed' ? COLORS.failed : MUTED_COLOR;
  const room = WIDTH - 2 * MARGIN - INDENT;
  return [
    svgText(MARGIN, y + 15, 12, TEXT_COLOR, truncateToWidth(words, 12, LABEL_WIDTH - 12)),
    ...(from === undefined ? [] : [bar]),
    svgText(LEFT + BAR_WIDTH + 10, y + 15, 11, MUTED_COLOR, truncateToWidth(status, 11, STATUS_WIDTH - 10)),
    ...(note === undefined
      ? []
      : [svgText(MARGIN + INDENT, y + 31, 11, color, truncateToWidth(note, 11, room), HALO)]),
  ].join('\n');
}

/** A background-coloured outline that keeps text readable where it crosses vertical lines. */
const HALO = ` stroke="${BACKGROUND_COLOR}" stroke-width="4" paint-order="stroke"`;

/** Marks a decision with a line through all rows, because it affects the steps that follow. */
const drawDecisionLine = (x: number, bottom: number): string =>
  `<path d="M${x} ${TOP - 6}V${bottom}" stroke="${TEXT_COLOR}" stroke-dasharray="4 3"/>`;

const SECOND = 1_000;
const STEPS = [1, 2, 5, 10, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 21_600, 43_200, 86_400];

/** Chooses the ticks of the time axis: at most eight, at round times. */
function ticks(from: number, to: number): number[] {
  const fits = (seconds: number): boolean => (to - from) / (seconds * SECOND) <= 7;
  const days = Math.ceil((to - from) / (7 * 86_400 * SECOND));
  const step = (STEPS.find(fits) ?? days * 86_400) * SECOND;
  const first = Math.ceil(from / step) * step;
  return Array.from({ length: Math.floor((to - first) / step) + 1 }, (_, place) => first + place * step);
}

function drawTick(x: number, ms: number, span: number, bottom: number): string {
  const iso = new Date(ms).toISOString();
  const words = span > 86_400 * SECOND ? iso.slice(5, 16).replace('T', ' ') : iso.slice(11, 19);
  return (
    `<path d="M${x} ${TOP - 6}V${bottom}" stroke="${TEXT_COLOR}" stroke-opacity=".12"/>` +
    svgText(x, TOP - 12, 10, MUTED_COLOR, words, ' text-anchor="middle"')
  );
}

// Converts an operation to timeline rows.

export type OperationDocument = Documents['operation/1'];

/** Determines the colour of a row's bar. */
export type TimelineRowKind = 'done' | 'running' | 'waits' | 'failed' | 'undone' | 'decided';

export interface TimelineRow {
  readonly kind: TimelineRowKind;
  readonly words: string;
  /** Start of the row's bar, in milliseconds since the epoch; absent for a step that has not started. */
  readonly from?: number;
  readonly to?: number;
  /** The duration or state, shown to the right of the bar. */
  readonly status: string;
  /** The error, or the reason for a decision. */
  readonly note?: string;
}

const KINDS: Readonly<Record<StepView['state'], TimelineRowKind>> = {
  waiting: 'waits',
  running: 'running',
  done: 'done',
  failed: 'failed',
  left: 'failed',
  undoing: 'undone',
  undone: 'undone',
};

/** Builds an operation's timeline rows. Steps that are still running end at `now` (milliseconds since the epoch). */
function rowsOf({ steps, explanation, decisions, record }: OperationDocument, now: number): TimelineRow[] {
  const decided = decisions ?? explanation?.decisions ?? record?.decisions ?? [];
  return [
    ...steps.map((step) => stepRow(step, now)),
    ...decided.map(decisionRow),
    ...(explanation === undefined ? [] : openRows(explanation, now)),
  ];
}

function decisionRow({ question, choice, reason, at, ...by }: AnsweredQuestion): TimelineRow {
  const from = Date.parse(at);
  const to = Date.parse(at);
  const row = { kind: 'decided', from, to, status: `${formatTime(at)} UTC` } as const;
  const because = reason === '' ? {} : { note: `${reason} (${question})` };
  return { ...row, words: `${formatUserIdentity(by)} decided: ${choice}`, ...because };
}

function stepRow({ state, summary, startedAt, endedAt, error }: StepView, now: number): TimelineRow {
  const because = error === undefined ? {} : { note: error.split('\n')[0] ?? '' };
  const about = { kind: KINDS[state], words: summary, ...because };
  if (startedAt === undefined) return { ...about, status: state };
  const from = Date.parse(startedAt);
  const to = endedAt === undefined ? now : Date.parse(endedAt);
  const took = formatDuration(Math.max(0, to - from));
  return { ...about, from, to, status: state === 'done' || state === 'running' ? took : `${state}, ${took}` };
}

/** Rows that only an open operation has: waits, retries, a question and a pause. Each extends to `now`. */
function openRows({ waits, retries = [], question, paused }: Explanation, now: number): TimelineRow[] {
  const since = (kind: TimelineRowKind, words: string, at: string, error?: string): TimelineRow => ({
    kind,
    words,
    from: Date.parse(at),
    to: now,
    status: formatDuration(Math.max(0, now - Date.parse(at))),
    ...(error === undefined ? {} : { note: error.split('\n')[0] ?? '' }),
  });
  return [
    ...waits.map(({ what, since: at }) => since('waits', `waiting for ${what}`, at)),
    ...retries
      .filter(isRetryCausedByError)
      .flatMap(({ activity, attempt, error, since: at }) =>
        at === undefined ? [] : since('failed', `${activity}, attempt ${attempt}`, at, error),
      ),
    ...(question ? [since('waits', `asks: ${question.text}`, question.askedAt)] : []),
    ...(paused ? [since('waits', `paused by ${formatPausedBy(paused)}`, paused.since)] : []),
  ];
}
