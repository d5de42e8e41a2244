/** Slack's mrkdwn (https://docs.slack.dev/messaging/formatting-message-text), for whoever writes to it. */
import { printable, printableLines } from '../domain/text/printable.ts';

/** What others wrote must neither mention anybody nor become a link, nor open or end a code block. */
export const escaped = (text: string): string =>
  printableLines(text)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('```', "'''");

/** A value within a line, such as a reason or a name: it cannot add a line either. */
export const escapedLine = (text: string): string => escaped(printable(text));

export const link = (url: string, label: string): string =>
  `<${escapedLine(url).replaceAll('|', '%7C')}|${escapedLine(label)}>`;

/** A text object of a block. Without `verbatim`, Slack turns "@channel", "#name" and URLs in it into mentions and links. */
export const mrkdwn = (text: string): object => ({ type: 'mrkdwn', text, verbatim: true });

/** The counterpart of `verbatim` for the `text` of a message. */
export const UNPARSED = { parse: 'none', link_names: false } as const;

export const inline = (text: string): string => `\`${escapedLine(text).replaceAll('`', "'")}\``;
