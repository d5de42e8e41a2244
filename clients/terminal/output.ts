/** Where a command's words go: its result to stdout (text or one JSON document), everything else to stderr. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Command } from 'commander';
import type { ExitCode } from '../../connections/errors.ts';
import { printableJson, printableLines } from '../../domain/text/printable.ts';
import type { Document } from './documents.ts';
import type { Presenter } from './presenter.ts';
import { cellText, columnsOf, cutToColumns, padToColumns } from './columns.ts';

export interface Output {
  readonly json: boolean;
  /** Columns of the terminal that reads the result; absent where a program does. */
  readonly width?: number | undefined;
  /** The one result of the command: the document with `--json`, else the text. */
  result(document: Document, text: string): void;
  /** A line of a result that comes bit by bit and may have no end; not with `--json`. */
  line(text: string): void;
  /** What happens meanwhile; never part of the result. */
  progress(line: string): void;
  /** Replaces the usual display of plans and running operations. */
  readonly presenter?: Presenter;
}

export function outputOf(options: { readonly json?: boolean }): Output {
  const json = options.json === true;
  return {
    json,
    // 0 where nobody knows how wide the terminal is.
    width: process.stdout.columns || undefined,
    result: (document, text) => write(process.stdout, json ? jsonOf(document) : printableLines(text)),
    line: (text) => write(process.stdout, printableLines(text)),
    progress: (line) => write(process.stderr, printableLines(line)),
  };
}

/** What another program has written is passed on unchanged, as it is without `--json`. */
const jsonOf = (document: Document): string =>
  document.format === 'ran/1' ? JSON.stringify(document, null, 2) : printableJson(document, 2);

const heard = new AsyncLocalStorage<Output>();

/** Runs commands whose words go to `output`, whatever they are told. */
export const withOutput = <T>(output: Output, run: () => T): T => heard.run(output, run);

const write = (stream: NodeJS.WriteStream, text: string): void => {
  if (text !== '') stream.write(`${text.trimEnd()}\n`);
};

/** Makes a commander action of a verb that takes its output first, then its arguments and its options. */
export function verb<A extends readonly unknown[]>(
  run: (output: Output, ...args: A) => Promise<ExitCode | void>,
): (...all: unknown[]) => Promise<void> {
  return async (...all) => {
    const command = all.at(-1) as Command;
    const output = heard.getStore() ?? outputOf(command.opts());
    process.exitCode = (await run(output, ...(all.slice(0, -1) as unknown as A))) ?? 0;
  };
}

/** Between columns. */
const GAP = 2;
/** Less of a sentence says nothing. */
const LEAST = 20;

/** Chinese, Japanese and Thai are written without spaces. */
const isProse = (cell: string): boolean =>
  /[ \p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}]/u.test(cell);

/**
 * Rows under headings, columns as wide as they need to be. Names, ids and times stay whole, whatever the width: where there is no room,
 * sentences are cut, and then each row takes lines of its own.
 *
 * @param width columns in a line; those of the terminal that reads the result
 */
export function table(
  head: readonly string[],
  cells: ReadonlyArray<readonly string[]>,
  width = heard.getStore()?.width ?? Infinity,
): string {
  const rows = cells.map((row) => row.map(cellText));
  const widths = head.map((title, at) =>
    Math.max(title.length, ...rows.map((row) => columnsOf(row[at] ?? ''))),
  );
  const spare = width - widths.reduce((total, one) => total + one + GAP, -GAP);
  const isSentence = widths.map((one, at) => one > LEAST && rows.some((row) => isProse(row[at] ?? '')));
  const longest = Math.max(...widths.filter((_, at) => isSentence[at]));
  const shorter = longest + Math.min(0, spare);
  if (spare < 0 && shorter < LEAST) return rows.map((row) => block(head, row, width)).join('\n');
  const shown = widths.map((one, at) => (isSentence[at] && one === longest ? shorter : one));
  const line = (row: readonly string[]): string =>
    row
      .map((cell, at) => padToColumns(cutToColumns(cell, shown[at] ?? 0), shown[at] ?? 0))
      .join(' '.repeat(GAP))
      .trimEnd();
  return [head.map((title) => title.toUpperCase()), ...rows].map(line).join('\n');
}

/** The first cell, and below it as many of the others in a line as there is room for. */
function block(head: readonly string[], [first = '', ...others]: readonly string[], width: number): string {
  const lines: string[] = [];
  for (const [at, cell] of others.entries()) {
    if (cell === '') continue;
    const title = head[at + 1] ?? '';
    const named = `  ${title === '' ? '' : `${title}: `}${cell}`;
    const piece = isProse(cell) ? cutToColumns(named, width) : named;
    const last = lines.at(-1);
    if (last !== undefined && columnsOf(last + piece) <= width) lines[lines.length - 1] = last + piece;
    else lines.push(piece);
  }
  return [first, ...lines].join('\n');
}

export { duration } from '../../domain/durations.ts';

export const megabytes = (bytes: number): string => `${(bytes / 1_000_000).toFixed(1)} MB`;
