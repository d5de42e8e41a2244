/** Formats plain-text tables. It is in `planning/` because Temporal workers render plans too. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { toSingleLineCell, displayWidth, cutToColumns, padToColumns } from './columns.ts';

/** The width that tables must fit, if the front end has one. */
export const tableWidth = new AsyncLocalStorage<number | undefined>();

/** Spaces between columns. */
const GAP = 2;
/** Text columns are not truncated below this width, because they would become unreadable. */
const MIN_TEXT_WIDTH = 20;

/** Whether a cell is prose, which can be truncated: it has a space, or is in a script written without spaces. */
const isProse = (cell: string): boolean =>
  /[ \p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}]/u.test(cell);

/**
 * Formats rows as aligned columns. If the table is too wide, the widest text column is truncated. If that is not enough,
 * each row is printed as a block of lines. Names, ids and times are never truncated.
 *
 * @param width maximum line width (default: the terminal's)
 */
export function formatTable(
  head: readonly string[],
  cells: ReadonlyArray<readonly string[]>,
  width = tableWidth.getStore() ?? Infinity,
): string {
  const rows = cells.map((row) => row.map(toSingleLineCell));
  const widths = head.map((title, at) =>
    Math.max(title.length, ...rows.map((row) => displayWidth(row[at] ?? ''))),
  );
  const spare = width - widths.reduce((total, one) => total + one + GAP, -GAP);
  const isSentence = widths.map(
    (one, at) => one > MIN_TEXT_WIDTH && rows.some((row) => isProse(row[at] ?? '')),
  );
  const longest = Math.max(...widths.filter((_, at) => isSentence[at]));
  const shorter = longest + Math.min(0, spare);
  if (spare < 0 && shorter < MIN_TEXT_WIDTH) return rows.map((row) => block(head, row, width)).join('\n');
  const shown = widths.map((one, at) => (isSentence[at] && one === longest ? shorter : one));
  const line = (row: readonly string[]): string =>
    row
      .map((cell, at) => padToColumns(cutToColumns(cell, shown[at] ?? 0), shown[at] ?? 0))
      .join(' '.repeat(GAP))
      .trimEnd();
  return [head.map((title) => title.toUpperCase()), ...rows].map(line).join('\n');
}

/** Formats one row as a block: the first cell, then the others as `title: value`, as many per line as fit. */
function block(head: readonly string[], [first = '', ...others]: readonly string[], width: number): string {
  const lines: string[] = [];
  for (const [at, cell] of others.entries()) {
    if (cell === '') continue;
    const title = head[at + 1] ?? '';
    const named = `  ${title === '' ? '' : `${title}: `}${cell}`;
    const piece = isProse(cell) ? cutToColumns(named, width) : named;
    const last = lines.at(-1);
    if (last !== undefined && displayWidth(last + piece) <= width) lines[lines.length - 1] = last + piece;
    else lines.push(piece);
  }
  return [first, ...lines].join('\n');
}

/** A small compressed snapshot must not look empty. */
export const formatMegabytes = (bytes: number): string =>
  bytes > 0 && bytes < 50_000 ? `${Math.ceil(bytes / 1_000)} kB` : `${(bytes / 1_000_000).toFixed(1)} MB`;
