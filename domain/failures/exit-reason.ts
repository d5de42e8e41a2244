/** Describes why a program exited, on a machine or in a container. */

/** The conventional meanings of exit codes. */
const CODES: Readonly<Record<number, string>> = {
  126: 'it cannot be executed',
  127: 'no such command',
  134: 'SIGABRT',
  137: 'SIGKILL',
  139: 'SIGSEGV',
  143: 'SIGTERM',
};

/** Formats an exit code: `127 (no such command)`. A negative code is a signal that was not reported through a shell. */
export function exitCodeText(code: number): string {
  const meaning = CODES[code < 0 ? 128 - code : code];
  return meaning === undefined ? String(code) : `${code} (${meaning})`;
}

/** How many of a program's last output lines to show. They usually contain the reason for its exit. */
const LINES = 3;

/** The last lines of a program's output, joined into one; empty if there was no output. */
export const lastOutputLines = (said: string | readonly string[]): string =>
  (typeof said === 'string' ? said.split('\n') : said)
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .slice(-LINES)
    .join(' / ');

/** The complete output on further lines, if it is longer than the last lines that are already shown. */
export const fullOutputIfTruncated = (said: string): string =>
  said.trim().split('\n').length > LINES ? `\n${said.trim()}` : '';

export interface ExitedProgram {
  readonly command: string;
  readonly code: number;
  readonly said: string | readonly string[];
}

/** Formats a program's exit as a message: `"install.sh" ended with 100: E: Unable to locate package x`. */
export function programExitText({ command, code, said }: ExitedProgram): string {
  const words = lastOutputLines(said);
  return `"${command}" ended with ${exitCodeText(code)}${words === '' ? ' and no output' : `: ${words}`}`;
}
