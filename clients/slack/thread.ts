/** The replies in an operation's Slack thread: failures, questions, decisions, pauses and the outcome. */
import { whoPaused, type Explanation, type Progress } from '../../domain/explain.ts';
import { escaped, escapedLine, inline } from '../mrkdwn.ts';
import { code, date, person } from './text.ts';

export interface ThreadLine {
  /** Identifies the event. Stable across polls, so that each reply is posted once. */
  readonly key: string;
  readonly text: string;
  readonly at: string;
}

/** Returns the replies, oldest first. */
export function threadOf(
  explanation: Explanation,
  progress: Progress | undefined,
  endedAt: string | undefined,
): ThreadLine[] {
  const lines = [
    ...failures(progress),
    ...questions(explanation),
    ...decisions(explanation),
    ...pauses(explanation),
    ...lateWaits(explanation),
  ].toSorted((a, b) => a.at.localeCompare(b.at));
  if (endedAt === undefined) return lines;
  const { state, headline } = explanation;
  const mark = state === 'done' ? ':white_check_mark:' : ':x:';
  const how = headline === state ? '' : `\n${code(headline)}`;
  return [...lines, { key: 'ended', at: endedAt, text: `${mark} ${state} ${date(endedAt)}${how}` }];
}

const failures = (progress: Progress | undefined): ThreadLine[] =>
  (progress?.steps ?? []).flatMap(({ step, state, error, endedAt }) =>
    (state === 'failed' || state === 'left') && endedAt !== undefined
      ? [
          {
            key: `failed:${step}:${endedAt}`,
            at: endedAt,
            text: `:x: ${inline(step)} failed ${date(endedAt)}\n${code(error ?? 'no error message')}`,
          },
        ]
      : [],
  );

const questions = ({ question }: Explanation): ThreadLine[] =>
  question === undefined
    ? []
    : [
        {
          key: `asked:${question.id}:${question.askedAt}`,
          at: question.askedAt,
          text: `:question: ${escaped(question.text)} (${question.choices.map(inline).join(', ')}; ${inline(question.default)} at ${date(question.deadline)})`,
        },
      ];

const decisions = ({ decisions: all }: Explanation): ThreadLine[] =>
  all.map(({ question, choice, reason, at, ...by }) => ({
    key: `decided:${question}:${at}`,
    at,
    text: `:ballot_box_with_check: ${person(by)} decided ${inline(choice)}${reason === '' ? '' : `: ${escapedLine(reason)}`}`,
  }));

const pauses = ({ paused }: Explanation): ThreadLine[] =>
  paused === undefined
    ? []
    : [
        {
          key: `paused:${paused.since}`,
          at: paused.since,
          text: `:double_vertical_bar: paused by ${person(whoPaused(paused))}${paused.reason === '' ? '' : `: ${escapedLine(paused.reason)}`}`,
        },
      ];

/** An operation that is blocked without a question has missed a progress deadline. */
const lateWaits = ({ state, question, waits }: Explanation): ThreadLine[] =>
  state !== 'blocked' || question !== undefined
    ? []
    : waits.map(({ what, since }) => ({
        key: `late:${what}:${since}`,
        at: since,
        text: `:warning: no progress: waiting for ${escaped(what)} since ${date(since)}`,
      }));
