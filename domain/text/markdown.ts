import { truncate } from './truncate.ts';
import { printableLines } from './printable.ts';

/** What starts emphasis, code, a link, HTML, an entity or a table. An underscore within a word starts nothing. */
const INLINE = /[\\`*[\]<>&~|]|(?<![a-z0-9])_|_(?![a-z0-9])|(?<=\])\(|:(?=\/\/)|(?<=\bwww)\./gi;
/** What starts a heading or a list at the beginning of a line. */
const BLOCK = /^[#+=-]|(?<=^\d+)[.)](?= |$)/;

/** Text for the Markdown of the Temporal UI (details and summaries): one line that is shown as it was written. */
export const escapeMarkdown = (text: string): string =>
  printableLines(text).trim().replaceAll('\n', ' ').replace(INLINE, '\\$&').replace(BLOCK, '\\$&');

/** The summary of an activity or a timer, which Temporal also takes as Markdown. */
export const markdownSummary = (text: string): string => truncate(escapeMarkdown(text), 200);
