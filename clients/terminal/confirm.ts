/** Prompts for confirmation before a change. Fails instead of blocking if there is no terminal. */
import { closeSync, openSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { ReadStream } from 'node:tty';
import { ClientError } from '../../connections/errors.ts';
import { printable } from '../../domain/text/printable.ts';
import type { Output } from './output.ts';

export interface Confirmation {
  /** The prompt, e.g. `Remove the images of the sandbox?`. */
  readonly question: string;
  readonly yes?: boolean | undefined;
}

/**
 * Returns if the user confirms or passed `--yes`.
 *
 * @throws {ClientError} with exit code 2 if there is neither `--yes` nor a terminal, or 3 if the user declines
 */
export async function confirm(output: Output, { question, yes }: Confirmation): Promise<void> {
  if (yes === true) return;
  if (!canAsk(output) && !canAskBesidePipe(output)) {
    throw new ClientError('usage', `Cannot ask "${question}" without a terminal`, {
      expectation: '--yes',
    });
  }
  if (!(await ask(question))) throw new ClientError('refused', 'Nothing was changed');
}

export const canAsk = (output: Output): boolean =>
  !output.json && process.stdin.isTTY && process.stderr.isTTY;

const TERMINAL = '/dev/tty';

/** True at a terminal if the command has read its input from a pipe. A script that only closes the input gets no question. */
function canAskBesidePipe(output: Output): boolean {
  if (output.json || !process.stderr.isTTY || !process.stdin.readableEnded) return false;
  try {
    closeSync(openSync(TERMINAL, 'r'));
    return true;
  } catch {
    return false;
  }
}

/** Reads a line without showing it. */
export async function askSecret(prompt: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, terminal: true });
  process.stderr.write(prompt);
  try {
    return await terminal.question('');
  } finally {
    terminal.close();
    process.stderr.write('\n');
  }
}

export async function ask(question: string): Promise<boolean> {
  const own = process.stdin.isTTY ? undefined : new ReadStream(openSync(TERMINAL, 'r'));
  const terminal = createInterface({ input: own ?? process.stdin, output: process.stderr });
  try {
    const answer = await terminal.question(`${printable(question)} [y/N] `);
    return /^y(es)?$/i.test(answer.trim());
  } finally {
    terminal.close();
    own?.destroy();
  }
}
