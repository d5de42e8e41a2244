/** Adds line numbers to the errors in a document that `parseYaml` has read. */
import { InvalidInput } from '../errors.ts';

/** Returns the line of a path such as `workers[0].count`. For a missing key, it is the line of its section. */
export type LineFinder = (path: string) => number;

const finders = new WeakMap<object, LineFinder>();

export function rememberLines(document: unknown, finder: LineFinder): void {
  if (typeof document === 'object' && document !== null) finders.set(document, finder);
}

/** `undefined` if the document was not read from a file. */
export const lineOf = (document: unknown, path: string): number | undefined =>
  finders.get(document as object)?.(path);

/** Returns an `InvalidInput` about this document with line numbers. Any other error is returned as it is. */
export function withLineNumbers(error: unknown, document: unknown): unknown {
  const finder = finders.get(document as object);
  if (!(error instanceof InvalidInput) || finder === undefined) return error;
  const issues = error.issues.map((issue) => ({ ...issue, line: issue.line ?? finder(issue.path) }));
  return new InvalidInput(error.what, issues, { cause: error.cause });
}
