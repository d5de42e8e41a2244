/** Why a program ended, on a machine or in a container. */

/** What shells and kernels mean by it. */
const CODES: Readonly<Record<number, string>> = {
  126: 'it cannot be executed',
  127: 'no such command',
  134: 'SIGABRT',
  137: 'SIGKILL',
  139: 'SIGSEGV',
  143: 'SIGTERM',
};

/** `127 (no such command)`; a signal is a negative number where no shell stands between. */
export function exitText(code: number): string {
  const meaning = CODES[code < 0 ? 128 - code : code];
  return meaning === undefined ? String(code) : `${code} (${meaning})`;
}

/** Programs say last why they end, often in more than one line. */
const LINES = 3;

/** The last of what a program said, on one line; empty where it said nothing. */
export const lastWords = (said: string | readonly string[]): string =>
  (typeof said === 'string' ? said.split('\n') : said)
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .slice(-LINES)
    .join(' / ');

/** All of it in further lines, where that is more than its last words. */
export const evidence = (said: string): string =>
  said.trim().split('\n').length > LINES ? `\n${said.trim()}` : '';

export interface EndedProgram {
  readonly command: string;
  readonly code: number;
  readonly said: string | readonly string[];
}

/** `"install.sh" ended with 100: E: Unable to locate package x`. */
export function endedText({ command, code, said }: EndedProgram): string {
  const words = lastWords(said);
  return `"${command}" ended with ${exitText(code)}${words === '' ? ' and said nothing' : `: ${words}`}`;
}
