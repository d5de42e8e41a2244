import { printableMessage } from '../domain/text/printable.ts';

const printed = new Set<string>();

/** Prints a deprecation note on stderr, once per process. Not for workflow code, which would print it at every replay. */
export function printDeprecationWarning(note: string): void {
  if (printed.has(note)) return;
  printed.add(note);
  process.stderr.write(`deprecated: ${printableMessage(note)}\n`);
}
