/** Command output and tables. The result goes to stdout, as text or one JSON document; everything else goes to stderr. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Command } from 'commander';
import type { ExitCode } from '../../connections/errors.ts';
import { printableJson, printableLines } from '../../domain/text/printable.ts';
import type { Document } from './documents.ts';
import type { OperationPresenter } from './presenter.ts';
import { toSingleLineCell, displayWidth, cutToColumns, padToColumns } from '../../planning/text/columns.ts';

export interface Output {
  readonly json: boolean;
  /** Terminal width in columns; undefined if stdout is not a terminal. */
  readonly width?: number | undefined;
  /** Prints the command's single result: the document with `--json`, otherwise the text. */
  result(document: Document, text: string): void;
  /** Prints one line of a streamed result, such as logs. Not used with `--json`. */
  line(text: string): void;
  /** Prints a progress message, which is never part of the result. */
  progress(line: string): void;
  /** Replaces the usual display of plans and running operations. */
  readonly presenter?: OperationPresenter;
}

export function createOutput(options: { readonly json?: boolean }): Output {
  const json = options.json === true;
  return {
    json,
    // `columns` is 0 if the terminal's size is unknown.
    width: process.stdout.columns || undefined,
    result: (document, text) => write(process.stdout, json ? jsonOf(document) : printableLines(text)),
    line: (text) => write(process.stdout, printableLines(text)),
    progress: (line) => write(process.stderr, printableLines(line)),
  };
}

/** Serializes a `--json` document. Control characters are escaped, except in another program's output (`ran/1`). */
const jsonOf = (document: Document): string =>
  document.format === 'ran/1' ? JSON.stringify(document, null, 2) : printableJson(document, 2);

const currentOutput = new AsyncLocalStorage<Output>();

/** Sends the output of all commands started inside `run` to `output`, regardless of their flags. */
export const withRedirectedOutput = <T>(output: Output, run: () => T): T => currentOutput.run(output, run);

const write = (stream: NodeJS.WriteStream, text: string): void => {
  if (text !== '') stream.write(`${text.trimEnd()}\n`);
};

/** Wraps a handler as a commander action. The handler receives the output, then the arguments, then the options. */
export function commandAction<A extends readonly unknown[]>(
  run: (output: Output, ...args: A) => Promise<ExitCode | void>,
): (...all: unknown[]) => Promise<void> {
  return async (...all) => {
    const command = all.at(-1) as Command;
    const output = currentOutput.getStore() ?? createOutput(command.opts());
    process.exitCode = (await run(output, ...(all.slice(0, -1) as unknown as A))) ?? 0;
  };
}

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
  width = currentOutput.getStore()?.width ?? Infinity,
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

export { formatDuration } from '../../domain/durations.ts';

export const formatMegabytes = (bytes: number): string => `${(bytes / 1_000_000).toFixed(1)} MB`;
