import { AsyncLocalStorage } from 'node:async_hooks';
import { printableMessage } from '../domain/text/printable.ts';

const printed = new Set<string>();
const receiver = new AsyncLocalStorage<(line: string) => void>();

/** Runs `body` with its warnings sent to `receive` instead of stderr. The library must not print. */
export const withWarningsSentTo = <T>(receive: (line: string) => void, body: () => T): T =>
  receiver.run(receive, body);

/** Prints a warning on stderr, unless the caller runs inside `withWarningsSentTo`. */
export function printWarning(line: string): void {
  const receive = receiver.getStore();
  if (receive === undefined) process.stderr.write(`${line}\n`);
  else receive(line);
}

/** Prints a warning once per process. Not for workflow code, which would print it at every replay. */
export function printWarningOnce(note: string): void {
  if (printed.has(note)) return;
  printed.add(note);
  printWarning(`warning: ${printableMessage(note)}`);
}
