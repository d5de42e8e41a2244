/** Helpers for writing Slack mrkdwn (https://docs.slack.dev/messaging/formatting-message-text). */
import { printable, printableLines } from '../domain/text/printable.ts';

/** Escapes untrusted text, so that it cannot create a mention or link, or open or close a code block. */
export const escapeMrkdwn = (text: string): string =>
  printableLines(text)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('```', "'''");

/** Escapes a single-line value, such as a reason or a name. It cannot add line breaks either. */
export const escapeMrkdwnLine = (text: string): string => escapeMrkdwn(printable(text));

export const slackLink = (url: string, label: string): string =>
  `<${escapeMrkdwnLine(url).replaceAll('|', '%7C')}|${escapeMrkdwnLine(label)}>`;

/** A Block Kit text object. Without `verbatim`, Slack turns "@channel", "#name" and URLs into mentions and links. */
export const mrkdwn = (text: string): object => ({ type: 'mrkdwn', text, verbatim: true });

/** The counterpart of `verbatim` for the `text` of a message. */
export const NO_AUTO_LINKS = { parse: 'none', link_names: false } as const;

export const inlineCode = (text: string): string => `\`${escapeMrkdwnLine(text).replaceAll('`', "'")}\``;
