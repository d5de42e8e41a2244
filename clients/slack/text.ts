/** Slack text formatting: mrkdwn, mentions and localized dates. */
import { truncate } from '../../domain/text/truncate.ts';
import type { AnsweredQuestion } from '../../domain/explain.ts';
import { PLAIN_STYLE, type NoticeStyle } from '../../domain/operations/notices.ts';
import { formatUtcTime } from '../../domain/text/time.ts';
import { escapeMrkdwn, escapeMrkdwnLine, mrkdwnTextObject } from '../mrkdwn.ts';

/** Truncates Slack-escaped text without splitting an HTML entity such as `&amp;`, a mention, a date or a link. */
export const truncateEscaped = (text: string, maxLength: number): string =>
  truncate(text, maxLength).replace(/(?:<[^<>]*|&[a-z]*)…$/, '…');

/** A section block of escaped text, truncated to Slack's limit. */
export const sectionBlock = (text: string): object => ({
  type: 'section',
  text: mrkdwnTextObject(truncateEscaped(text, 3_000)),
});

/** Formats text as a code block. */
export const codeBlock = (text: string, maxLength = 2_800): string =>
  `\`\`\`${truncateEscaped(escapeMrkdwn(text), maxLength)}\`\`\``;

/**
 * Recovers what the user typed. Slack escapes `&`, `<` and `>`, and wraps links, mentions and channels in angle
 * brackets (https://docs.slack.dev/messaging/formatting-message-text).
 */
export const unescapeSlackText = (text: string): string =>
  text
    .replaceAll(/<(?:mailto:|tel:)?([^<>|]*)(?:\|([^<>]*))?>/g, (_, target: string, label?: string) =>
      label ? `${/^[@#]/.exec(target)?.[0] ?? ''}${label}` : target,
    )
    .replaceAll('&lt;', '<')
    .replaceAll('&gt;', '>')
    .replaceAll('&amp;', '&');

/** Encodes a button or modal payload as JSON without the characters that Slack would escape. */
export const encodeSlackPayload = (value: unknown): string =>
  JSON.stringify(value).replaceAll(/[&<>]/g, (one) => `\\u00${one.charCodeAt(0).toString(16)}`);

/** Formats a time that Slack shows in each reader's time zone, e.g. "Today at 17:37:25". */
export function slackDate(iso: string): string {
  return `<!date^${Math.floor(Date.parse(iso) / 1000)}^{date_short_pretty} {time_secs}|${formatUtcTime(iso)}>`;
}

const ACTOR = 'slack:';
export const slackUserIdentity = (user: string): string => `${ACTOR}${user}`;

/** Formats an actor: a mention for a Slack user, otherwise the actor's name. */
export const formatUserMention = ({
  actor,
  actorName,
}: Pick<AnsweredQuestion, 'actor' | 'actorName'>): string =>
  /^slack:[UW][A-Z0-9]+$/.test(actor)
    ? `<@${actor.slice(ACTOR.length)}>`
    : escapeMrkdwnLine(actorName === undefined ? actor : `${actorName} (${actor})`);

export const SLACK_STYLE: NoticeStyle = {
  text: (text) => escapeMrkdwn(PLAIN_STYLE.text(text)),
  time: slackDate,
  deadline: slackDate,
  user: formatUserMention,
  records: (lines) => [codeBlock(lines.join('\n'), 1_000)],
};
