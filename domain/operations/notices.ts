/**
 * The sentences that explain why an operation is not advancing. The CLI, the dashboard, Slack, notifications and the
 * Temporal UI all take them from `noticesOf`, and differ only in how they escape text and write times.
 */
import {
  pausedByUser,
  type ActivityRetry,
  type AnsweredQuestion,
  type Explanation,
  type OperationQuestion,
  type OperationWait,
} from '../explain.ts';
import { truncateMiddle } from '../failures/failure.ts';
import { zoneFileLines } from '../resources/dns-records.ts';
import { formatUserIdentity } from '../text/actors.ts';
import { printable } from '../text/printable.ts';
import { formatUtcTime } from '../text/time.ts';

/** One reason why an operation is not advancing, or one thing that a user can do about it. */
export interface Notice {
  readonly lines: readonly string[];
  /** Identifies the notice across polls. It changes with the reason, but not with a counter or an age in the text. */
  readonly key: string;
}

export interface Notices {
  /** What the operation waits for, and until when. */
  readonly waits: readonly Notice[];
  /** What running activities and child operations report. */
  readonly progress: readonly Notice[];
  /** The last result of each activity that is being retried. */
  readonly checks: readonly Notice[];
  readonly pause: readonly Notice[];
  readonly question: readonly Notice[];
  /** The commands that the operation accepts now. */
  readonly controls: readonly Notice[];
  /** The task queues that the operation waits on and that no worker polls. */
  readonly workers: readonly Notice[];
}

export interface NoticeStyle {
  /** Applied to all text that a user or another program may have written. */
  readonly text: (text: string) => string;
  readonly time: (iso: string) => string;
  readonly deadline: (iso: string) => string;
  /** Default: the user's name, as text. */
  readonly user?: (user: Pick<AnsweredQuestion, 'actor' | 'actorName'>) => string;
  /** Formats DNS records in zone file syntax (default: one line each). */
  readonly records?: (lines: readonly string[]) => readonly string[];
  /** Include attempt numbers, which suit only a display that is redrawn or printed once. */
  readonly showsAttempts?: true;
}

const MAX_TEXT_LENGTH = 600;

/** Bounded plain text on one line, for a message that may be read on another day. */
export const PLAIN_STYLE: NoticeStyle = {
  text: (text) => truncateMiddle(printable(text), MAX_TEXT_LENGTH).toWellFormed(),
  time: formatUtcTime,
  deadline: formatUtcTime,
};

/** @param unpolled task queues that the operation waits on and that no worker polls */
export function noticesOf(
  { operation, waits, progress = [], retries = [], question, paused, youCan }: Explanation,
  style: NoticeStyle,
  unpolled: readonly string[] = [],
): Notices {
  const plain = (line: string, key = line): Notice => ({ lines: [style.text(line)], key });
  return {
    waits: waits.map((wait) => waitNotice(wait, style)),
    progress: progress.map((line) => plain(line, `progress ${withoutCounters(line)}`)),
    checks: awaitedFirst(retries, waits).map((retry) => checkNotice(retry, style)),
    pause: paused ? [pauseNotice(paused, style)] : [],
    question: question ? [questionNotice(operation, question, style)] : [],
    controls: youCan.length > 0 ? [plain(`you can: ${youCan.join(', ')}`)] : [],
    workers: unpolled.map((queue) => plain(formatUnpolledQueueWarning(queue))),
  };
}

export const linesOf = (...notices: readonly (readonly Notice[])[]): string[] =>
  notices.flat().flatMap(({ lines }) => lines);

const MAX_LISTED = 4;

/** The first few notices that differ, and the number of the others. An operation can wait for hundreds of things. */
export function firstNotices(notices: readonly Notice[]): Notice[] {
  const distinct = [...new Map(notices.map((notice) => [notice.key, notice])).values()];
  const rest = distinct.length - MAX_LISTED;
  return rest > 0
    ? [...distinct.slice(0, MAX_LISTED), { lines: [`and ${rest} more`], key: 'more' }]
    : distinct;
}

/** Why the waits do not end: what the workflow itself cannot see. A missing worker comes first, as it outdates the checks. */
export const causeOf = ({ workers, checks, progress }: Notices): Notice[] =>
  [workers, checks, progress].flatMap(firstNotices);

/** Whether a retry is caused by a real error. A `NotYet` retry is just an activity polling for a condition. */
export const isRetryCausedByError = ({ type }: ActivityRetry): boolean => type !== 'NotYet';

export const formatUnpolledQueueWarning = (queue: string): string =>
  `No Temporal worker is polling task queue "${queue}": its tasks will wait until one does.`;

// oxlint-disable-next-line no-restricted-properties -- this `then` is text
function waitNotice({ what, since, until, then, toAdd = [] }: OperationWait, style: NoticeStyle): Notice {
  const records = toAdd.flatMap(zoneFileLines);
  const line = [
    `waiting for ${style.text(what)} since ${style.time(since)}`,
    until ? `, until ${style.deadline(until)}` : '',
    then ? `; then ${style.text(then)}` : '',
  ].join('');
  return {
    lines: [line, ...(style.records && records.length > 0 ? style.records(records) : records)],
    key: ['wait', withoutCounters(what), ...records].join(' '),
  };
}

/**
 * Temporal lists pending activities in no fixed order, and some only stand guard, such as a roll's error guard. The
 * activity behind a wait is known by having the same deadline.
 */
function awaitedFirst(retries: readonly ActivityRetry[], waits: readonly OperationWait[]): ActivityRetry[] {
  const deadlines = waits.flatMap(({ until }) => (until === undefined ? [] : Date.parse(until)));
  const distance = ({ until }: ActivityRetry): number =>
    Math.min(
      Number.MAX_SAFE_INTEGER,
      ...(until === undefined ? [] : deadlines.map((one) => Math.abs(one - Date.parse(until)))),
    );
  return retries
    .map((retry) => ({ retry, ms: distance(retry) }))
    .toSorted(
      (a, b) => a.ms - b.ms || Number(a.retry.error > b.retry.error) - Number(a.retry.error < b.retry.error),
    )
    .map(({ retry }) => retry);
}

/** Shows only the first line of the result. Further lines are supporting output, such as a container's log. */
function checkNotice(retry: ActivityRetry, style: NoticeStyle): Notice {
  const { activity, type, attempt, error, since, until, next } = retry;
  const [result = ''] = error.split('\n');
  const times = since && until ? ` since ${style.time(since)}, retrying until ${style.deadline(until)}` : '';
  const subject = isRetryCausedByError(retry) ? `${style.text(activity)} failing${times}` : 'last check';
  const attempts = style.showsAttempts
    ? ` (attempt ${attempt}${next === undefined ? ' now' : `: ${style.deadline(next)}`})`
    : '';
  return {
    lines: [`${subject}: ${style.text(result)}${attempts}`],
    key: `retry ${activity} ${type} ${withoutCounters(result)}`,
  };
}

function pauseNotice(paused: NonNullable<Explanation['paused']>, style: NoticeStyle): Notice {
  const user = pausedByUser(paused);
  const by = style.user?.(user) ?? style.text(formatUserIdentity(user));
  const reason = paused.reason === '' ? '' : `: ${style.text(printable(paused.reason))}`;
  return { lines: [`paused by ${by} at ${style.time(paused.since)}${reason}`], key: `pause ${paused.since}` };
}

/** A question, the command that answers it, and its default answer. */
export const questionNotice = (
  operation: string,
  question: OperationQuestion,
  style: NoticeStyle,
): Notice => ({
  lines: [
    `asks: ${style.text(question.text)}`,
    style.text(`answer with: zonewright op decide ${operation} <${question.choices.join('|')}>`),
    `if unanswered by ${style.deadline(question.deadline)}: ${style.text(question.default)}`,
  ],
  key: `question ${question.id}`,
});

const TIME = /\b(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:\.\d+)?Z?/g;
const DURATION = /(?<![\w@./:-])(?:(?:\d+(?:\.\d+)? ?(?:ms|s|min|m|h|d))+\b ?)+/g;
/** A number that is neither an HTTP status nor part of a name or address, such as `worker-2`, `web@7` or `10.0.0.1`. */
const COUNTER = /(?<![\w@./:-]|\b(?:HTTP|status|answers|returned) )\d+(?:[./]\d+)?(?![\w@-]|[./:]\w)/g;

const withoutCounters = (text: string): string =>
  text.replaceAll(TIME, '#').replaceAll(DURATION, '#').replaceAll(COUNTER, '#');
