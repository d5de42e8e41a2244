/** Slack's way of writing: mrkdwn, mentions, dates in the reader's own time zone. */
import { cut } from '../../domain/text/truncate.ts';
import type { Decision } from '../../domain/explain.ts';
import { escaped, escapedLine, mrkdwn } from '../mrkdwn.ts';

/** Text that is escaped already, cut without leaving half of an entity. */
export const cutEscaped = (text: string, most: number): string => cut(text, most).replace(/&[a-z]*…$/, '…');

/** A block of text that is escaped already, cut to what Slack takes. */
export const section = (text: string): object => ({ type: 'section', text: mrkdwn(cutEscaped(text, 3_000)) });

/** In a code block. */
export const code = (text: string, most = 2_800): string => `\`\`\`${cutEscaped(escaped(text), most)}\`\`\``;

/**
 * What a person typed, of what Slack delivers: three characters come as entities, and what looks like a link, a person
 * or a channel in angle brackets (https://docs.slack.dev/messaging/formatting-message-text).
 */
export const typed = (text: string): string =>
  text
    .replaceAll(/<(?:mailto:|tel:)?([^<>|]*)(?:\|([^<>]*))?>/g, (_, target: string, label?: string) =>
      label ? `${/^[@#]/.exec(target)?.[0] ?? ''}${label}` : target,
    )
    .replaceAll('&lt;', '<')
    .replaceAll('&gt;', '>')
    .replaceAll('&amp;', '&');

/** What a button or a form carries, in characters that come back as they were sent. */
export const payload = (value: unknown): string =>
  JSON.stringify(value).replaceAll(/[&<>]/g, (one) => `\\u00${one.charCodeAt(0).toString(16)}`);

/** Today at 17:37:25 where the reader is. */
export function date(iso: string): string {
  const utc = `${iso.slice(0, 19).replace('T', ' ')} UTC`;
  return `<!date^${Math.floor(Date.parse(iso) / 1000)}^{date_short_pretty} {time_secs}|${utc}>`;
}

const ACTOR = 'slack:';
export const slackActor = (user: string): string => `${ACTOR}${user}`;

/** A person of this Slack by their mention; anybody else as they are called. */
export const person = ({ actor, actorName }: Pick<Decision, 'actor' | 'actorName'>): string =>
  /^slack:[UW][A-Z0-9]+$/.test(actor)
    ? `<@${actor.slice(ACTOR.length)}>`
    : escapedLine(actorName === undefined ? actor : `${actorName} (${actor})`);
