/** Helpers for writing Slack mrkdwn (https://docs.slack.dev/messaging/formatting-message-text). */
import { printable, printableLines } from '../domain/text/printable.ts';

/** Escapes untrusted text, so that it cannot create a mention or link, or open or close a code block. */
export const escapeMrkdwn = (text: string): string =>
  printableLines(text)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('```', "'''");

/** Escapes a single-line value for Slack, such as a reason or a name. Line breaks are escaped too. */
export const escapeMrkdwnLine = (text: string): string => escapeMrkdwn(printable(text));

export const slackLink = (url: string, label: string): string =>
  `<${escapeMrkdwnLine(url).replaceAll('|', '%7C')}|${escapeMrkdwnLine(label)}>`;

/** A Block Kit text object. Without `verbatim`, Slack turns "@channel", "#name" and URLs into mentions and links. */
export const mrkdwnTextObject = (text: string): object => ({ type: 'mrkdwn', text, verbatim: true });

/** Options that stop Slack from turning parts of a message's `text` into mentions and links. */
export const NO_AUTO_LINKS = { parse: 'none', link_names: false } as const;

export const inlineCode = (text: string): string => `\`${escapeMrkdwnLine(text).replaceAll('`', "'")}\``;
