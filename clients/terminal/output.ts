/** Command output. The result goes to stdout, as text or one JSON document; everything else goes to stderr. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Command } from 'commander';
import type { ExitCode } from '../../connections/errors.ts';
import { printableJson, printableLines } from '../../domain/text/printable.ts';
import { tableWidth } from '../../planning/text/table.ts';
import type { Document } from './documents.ts';
import type { OperationPresenter } from './presenter.ts';
import { PROGRESS_BAR_LINE } from '../../domain/transfers.ts';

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
    progress: (line) => writeProgress(printableLines(line)),
  };
}

/** Serializes a `--json` document. Control characters are escaped, except in another program's output and in manifests. */
const jsonOf = (document: Document): string =>
  ['ran/1', 'exported-namespace/1'].includes(document.format)
    ? JSON.stringify(document, null, 2)
    : printableJson(document, 2);

const currentOutput = new AsyncLocalStorage<Output>();

/** Sends the output of all commands started inside `run` to `output`, regardless of their flags. */
export const withRedirectedOutput = <T>(output: Output, run: () => T): T =>
  currentOutput.run(output, () => tableWidth.run(output.width, run));

const write = (stream: NodeJS.WriteStream, text: string): void => {
  if (text !== '') stream.write(`${text.trimEnd()}\n`);
};

/** The progress bar that ends the terminal's output, if no other write has followed it. */
let lastBar: { readonly name: string; readonly bytesWritten: number } | undefined;

/** In a terminal, a progress bar grows in place. */
function writeProgress(line: string): void {
  const { stderr } = process;
  const [, name] = (stderr.isTTY && line.length < stderr.columns && PROGRESS_BAR_LINE.exec(line)) || [];
  if (lastBar && lastBar.name === name && lastBar.bytesWritten === stderr.bytesWritten) {
    stderr.moveCursor(0, -1);
    stderr.clearLine(0);
  }
  write(stderr, line);
  lastBar = name === undefined ? undefined : { name, bytesWritten: stderr.bytesWritten };
}

const handlers = new WeakMap<
  object,
  (output: Output, args: readonly unknown[]) => Promise<ExitCode | void>
>();

/** Runs a `commandAction` and returns its text. It prints nothing, and leaves this process's exit code alone. */
export async function captureOutput(action: object, args: readonly unknown[]): Promise<string> {
  const lines: string[] = [];
  const add = (text: string): void => void lines.push(printableLines(text));
  const output: Output = { json: false, result: (_document, text) => add(text), line: add, progress: add };
  await withRedirectedOutput(output, () => handlers.get(action)!(output, args));
  return lines.join('\n');
}

/** Wraps a handler as a commander action. The handler receives the output, then the arguments, then the options. */
export function commandAction<A extends readonly unknown[]>(
  run: (output: Output, ...args: A) => Promise<ExitCode | void>,
): (...all: unknown[]) => Promise<void> {
  const handle = (output: Output, args: readonly unknown[]): Promise<ExitCode | void> =>
    run(output, ...(args as A));
  const action = async (...all: unknown[]): Promise<void> => {
    const command = all.at(-1) as Command;
    const output = currentOutput.getStore() ?? createOutput(command.opts());
    process.exitCode = (await handle(output, all.slice(0, -1))) ?? 0;
  };
  handlers.set(action, handle);
  return action;
}
