/** Makes text from users and other programs safe to show. The escaping for Markdown, Slack and SVG builds on this. */
import { redactUrls } from './url-credentials.ts';

/** Control characters except tab and line feed, Unicode's line separators, and the marks that reorder text. */
const CONTROL = /(?![\t\n])[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** Escapes a character as `\uXXXX`. JSON uses the same notation, so escaping does not change a JSON document's value. */
const notation = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Shows control characters as `\u001b`, and keeps tabs and line breaks. */
const escapeControls = (text: string): string => text.replaceAll('\r\n', '\n').replace(CONTROL, notation);

/** Makes multi-line text safe for a terminal: escapes control characters and redacts credentials in URLs. */
export const printableLines = (text: string): string => escapeControls(redactUrls(text));

/** Makes a value safe to print within one line. A line break is shown as `\n`, so the value cannot forge a line. */
export const printable = (text: string): string => printableLines(text).replaceAll('\n', '\\n');

/**
 * Makes a multi-line message safe to print. Continuation lines are indented, so that none looks like a new message.
 */
export const printableMessage = (text: string): string =>
  printableLines(text).replace(/\n(?! {2}|\n|$)/g, '\n  ');

/** JSON without credentials in URLs, and without the control characters that `JSON.stringify` leaves as they are. */
export const printableJson = (value: unknown, indent?: number): string =>
  escapeControls(
    JSON.stringify(value, (_, one: unknown) => (typeof one === 'string' ? redactUrls(one) : one), indent),
  );
