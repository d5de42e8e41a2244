/** Measures, cuts and wraps text by terminal columns: CJK characters and emoji take two, combining marks none. */
import { createRequire } from 'node:module';
import type stringWidth from 'string-width';
import { printable, printableLines } from '../../domain/text/printable.ts';

const ASCII = /^[ -~]*$/;

/** Loaded on first use, because its Unicode tables would slow down the start of every command. */
let measure: typeof stringWidth | undefined;
let segmenter: Intl.Segmenter | undefined;

export function displayWidth(text: string): number {
  if (ASCII.test(text)) return text.length;
  measure ??= (createRequire(import.meta.url)('string-width') as { default: typeof stringWidth }).default;
  return measure(text);
}

/** Reduces a value to one line of known width. Tabs become spaces, because their width depends on the position. */
export const toSingleLineCell = (text: string): string => printable(text).replaceAll('\t', ' ');

/** Returns the longest prefix of the text that fits in `columns` terminal columns. Never splits a character. */
function prefixWithin(text: string, columns: number): string {
  if (ASCII.test(text)) return text.slice(0, Math.max(0, columns));
  segmenter ??= new Intl.Segmenter();
  let used = 0;
  for (const { segment, index } of segmenter.segment(text)) {
    used += displayWidth(segment);
    if (used > columns) return text.slice(0, index);
  }
  return text;
}

/** Truncates the text with an ellipsis if it is too wide. */
export const cutToColumns = (text: string, columns: number): string =>
  prefixWithin(text, columns) === text ? text : `${prefixWithin(text, columns - 1)}…`;

export const padToColumns = (text: string, columns: number): string =>
  text + ' '.repeat(Math.max(0, columns - displayWidth(text)));

/** Wraps at spaces, or inside a word that is longer than a line. Indents the first line by two and the rest by four. */
export function wrapToColumns(text: string, columns: number): string[] {
  const lines: string[] = [];
  for (const paragraph of printableLines(text).replaceAll('\t', ' ').split('\n')) {
    for (let rest = paragraph.trim(); rest !== '';) {
      const indent = lines.length === 0 ? '  ' : '    ';
      const fits =
        prefixWithin(rest, columns - indent.length) || String.fromCodePoint(rest.codePointAt(0) ?? 0);
      const space = fits === rest ? -1 : rest.lastIndexOf(' ', fits.length);
      const end = space > 0 ? space : fits.length;
      lines.push(indent + rest.slice(0, end));
      rest = rest.slice(end).trimStart();
    }
  }
  return lines;
}
