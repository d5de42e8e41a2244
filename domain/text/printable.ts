/** Makes text from users and other programs safe to show. The escaping for Markdown, Slack and SVG builds on this. */
import { redactUrls } from './url-credentials.ts';

/** Control characters except tab and line feed, Unicode's line separators, and the marks that reorder text. */
const CONTROL = /(?![\t\n])[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** JSON has the same notation, so a JSON document keeps its value. */
const notation = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Shows control characters as `\u001b`, and keeps tabs and line breaks. */
const escapeControls = (text: string): string => text.replaceAll('\r\n', '\n').replace(CONTROL, notation);

/** Text of several lines for a terminal: without control characters, and without credentials in its URLs. */
export const printableLines = (text: string): string => escapeControls(redactUrls(text));

/** A value within a line, such as a reason or a name. A line break is shown as `\n`, so the value cannot add a line. */
export const printable = (text: string): string => printableLines(text).replaceAll('\n', '\\n');

/**
 * A message that may have several lines. Those after the first are indented, so none of them looks like the next entry.
 */
export const printableMessage = (text: string): string =>
  printableLines(text).replace(/\n(?! {2}|\n|$)/g, '\n  ');

/** JSON without credentials in URLs, and without the control characters that `JSON.stringify` leaves as they are. */
export const printableJson = (value: unknown, indent?: number): string =>
  escapeControls(
    JSON.stringify(value, (_, one: unknown) => (typeof one === 'string' ? redactUrls(one) : one), indent),
  );
