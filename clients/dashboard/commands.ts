/** The dashboard reads everything by running read-only CLI commands in its own process. */
import type { Document, Documents } from '../terminal/documents.ts';

export interface CommandOutput {
  readonly document: Document | undefined;
  readonly text: string;
  /** The command's progress and error output. */
  readonly said: string;
}
export type CliCommandRunner = (...args: readonly string[]) => Promise<CommandOutput>;

/** Returns the command's document, or `undefined` if the command failed. */
export const documentOf = <F extends keyof Documents>(
  { document }: CommandOutput,
  format: F,
): Documents[F] | undefined =>
  document?.format === format ? (document as unknown as Documents[F]) : undefined;
