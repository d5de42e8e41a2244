/**
 * Splits a line into arguments by the quoting rules of `sh`. Nothing is expanded: `$`, `*`, `#`, `;` and `|` are text.
 */
import { split } from 'shlex';

/**
 * An escaped character, a single-quoted part, a double-quoted part, or a character that shlex would treat specially.
 */
const PART = /\\.?|'[^']*'?|"((?:\\.|[^"\\])*)"|[$\r]/gs;

/**
 * Respells what shlex 3.0 reads differently from `sh`. It keeps the backslash of `"\$"`, unescapes the start of a word
 * a second time after each double-quoted part, reads `$'…'` as bash does, splits at a carriage return, and rejects a
 * final backslash.
 */
function forShlex(line: string): string {
  return line.replace(PART, (part: string, doubleQuoted: string | undefined) => {
    if (doubleQuoted === undefined) return ['$', '\r', '\\'].includes(part) ? `\\${part}` : part;
    const text = doubleQuoted.replace(/\\(?:\n|([$`"\\]))/g, '$1');
    return `'${text.replaceAll("'", `'\\''`)}'`;
  });
}

/** Splits a command line into arguments as `sh` does. Returns `undefined` if a quote is not closed. */
export function splitShellWords(line: string): string[] | undefined {
  try {
    return split(forShlex(line));
  } catch {
    return undefined;
  }
}

/** `splitShellWords` for a stored service. Earlier releases accepted an open quote, and closed it at the end of the line. */
export function splitShellWordsLeniently(line: string): string[] {
  return (
    splitShellWords(line) ??
    splitShellWords(`${line}'`) ??
    splitShellWords(`${line}"`) ??
    splitShellWords(`${line}\\"`) ??
    []
  );
}
