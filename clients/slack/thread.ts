/** The replies in an operation's Slack thread: failures, questions, decisions, pauses and the outcome. */
import { pausedByUser, type Explanation, type OperationProgress } from '../../domain/explain.ts';
import { causeOf, linesOf, noticesOf } from '../../domain/operations/notices.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { escapeMrkdwn, escapeMrkdwnLine, inlineCode } from '../mrkdwn.ts';
import { codeBlock, slackDate, formatUserMention, truncateEscaped, SLACK_STYLE } from './text.ts';

export interface ThreadReply {
  /** Identifies the event. Stable across polls, so that each reply is posted once. */
  readonly key: string;
  readonly text: string;
  readonly at: string;
  /** True for what needs a user: a question, no progress, or the failure of the operation. */
  readonly isUrgent?: boolean;
}

/** Slack splits a text of more than 4,000 characters into several messages. The rest is for a mention. */
const MAX_TEXT = 3_950;

/** Builds the replies that an operation's Slack thread should have, oldest first. */
export function threadReplies(
  explanation: Explanation,
  progress: OperationProgress | undefined,
  endedAt: string | undefined,
  unpolled: readonly string[] = [],
): ThreadReply[] {
  const lines = [
    ...failures(progress),
    ...questions(explanation),
    ...decisions(explanation),
    ...pauses(explanation),
    ...lateWaits(explanation, unpolled),
  ]
    .toSorted((a, b) => a.at.localeCompare(b.at))
    .map((line) => ({ ...line, text: truncateEscaped(line.text, MAX_TEXT) }));
  if (endedAt === undefined) return lines;
  const { state, headline } = explanation;
  const mark = state === 'done' ? ':white_check_mark:' : ':x:';
  const how = headline === state ? '' : `\n${codeBlock(headline)}`;
  const text = `${mark} ${state} ${slackDate(endedAt)}${how}`;
  return [...lines, { key: 'ended', at: endedAt, text, isUrgent: state === 'failed' }];
}

const failures = (progress: OperationProgress | undefined): ThreadReply[] =>
  (progress?.steps ?? []).flatMap(({ step, state, error, endedAt }) =>
    (state === 'failed' || state === 'left') && endedAt !== undefined
      ? [
          {
            key: `failed:${step}:${endedAt}`,
            at: endedAt,
            text: `:x: ${inlineCode(truncate(step, 150))} failed ${slackDate(endedAt)}\n${codeBlock(error ?? 'no error message')}`,
          },
        ]
      : [],
  );

const questions = ({ question }: Explanation): ThreadReply[] =>
  question === undefined
    ? []
    : [
        {
          key: `asked:${question.id}:${question.askedAt}`,
          at: question.askedAt,
          isUrgent: true,
          text: `:question: ${truncateEscaped(escapeMrkdwn(question.text), 3_000)} (${question.choices.map(inlineCode).join(', ')}; ${inlineCode(question.default)} at ${slackDate(question.deadline)})`,
        },
      ];

const decisions = ({ decisions: all }: Explanation): ThreadReply[] =>
  all.map(({ question, choice, reason, at, ...by }) => ({
    key: `decided:${question}:${at}`,
    at,
    text: `:ballot_box_with_check: ${formatUserMention(by)} decided ${inlineCode(choice)}${reason === '' ? '' : `: ${escapeMrkdwnLine(reason)}`}`,
  }));

const pauses = ({ paused }: Explanation): ThreadReply[] =>
  paused === undefined
    ? []
    : [
        {
          key: `paused:${paused.since}`,
          at: paused.since,
          text: `:double_vertical_bar: paused by ${formatUserMention(pausedByUser(paused))}${paused.reason === '' ? '' : `: ${escapeMrkdwnLine(paused.reason)}`}`,
        },
      ];

/**
 * Builds a "no progress" reply for each wait of an operation that is blocked but is not asking a question. The newest one
 * also goes to the channel, so it has the cause.
 */
function lateWaits(explanation: Explanation, unpolled: readonly string[]): ThreadReply[] {
  const { state, question, headline, startedAt, decisions: answers } = explanation;
  if (state !== 'blocked' || question !== undefined) return [];
  const waits = explanation.waits.toSorted((a, b) => a.since.localeCompare(b.since));
  const notices = noticesOf({ ...explanation, waits }, SLACK_STYLE, unpolled);
  const late = waits.map(({ what, since }, index) => ({
    key: `late:${what}:${since}`,
    at: since,
    // Escaping can make a line several times as long, and the cause must still fit.
    lines: (notices.waits[index]?.lines ?? []).map((line) => truncateEscaped(line, 1_200)),
  }));
  // A slow rollback has no wait.
  if (late.length === 0)
    late.push({ key: 'late', at: answers.at(-1)?.at ?? startedAt, lines: [SLACK_STYLE.text(headline)] });
  const cause = linesOf(causeOf(notices), notices.controls);
  return late.map(({ key, at, lines }, index) => ({
    key,
    at,
    isUrgent: true,
    text: `:warning: no progress: ${[...lines, ...(index === late.length - 1 ? cause : [])].join('\n')}`,
  }));
}
