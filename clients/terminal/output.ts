/** Command output. The result goes to stdout, as text or one JSON document; everything else goes to stderr. */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Command } from 'commander';
import type { ExitCode } from '../../connections/errors.ts';
import { printableJson, printableLines } from '../../domain/text/printable.ts';
import { tableWidth } from '../../planning/text/table.ts';
import type { Document } from './documents.ts';
import type { OperationPresenter } from './presenter.ts';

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
