import { truncate } from './truncate.ts';
import { printableLines } from './printable.ts';

/** Matches Markdown that starts emphasis, code, a link, HTML, an entity or a table, except `_` inside a word. */
const INLINE = /[\\`*[\]<>&~|]|(?<![a-z0-9])_|_(?![a-z0-9])|(?<=\])\(|:(?=\/\/)|(?<=\bwww)\./gi;
/** Matches the Markdown that starts a heading or a list at the beginning of a line. */
const BLOCK = /^[#+=-]|(?<=^\d+)[.)](?= |$)/;

/** Escapes text for the Temporal UI's Markdown (details and summaries), so that it shows literally on one line. */
export const escapeMarkdown = (text: string): string =>
  printableLines(text).trim().replaceAll('\n', ' ').replace(INLINE, '\\$&').replace(BLOCK, '\\$&');

/** Escapes and truncates text for the summary of an activity or timer, which the Temporal UI renders as Markdown. */
export const markdownSummary = (text: string): string => truncate(escapeMarkdown(text), 200);
