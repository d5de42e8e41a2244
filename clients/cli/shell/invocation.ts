/** Formats commands so that the user can paste them into the shell that started zonewright. */
import { existsSync, realpathSync } from 'node:fs';
import { delimiter, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { quote } from 'shlex';
import { CODE_ROOT } from '../../../bin/installation.ts';

/** Root folder of this package. An installed package runs from its `dist/`, so the root is one level up. */
const PACKAGE_ROOT = import.meta.filename.endsWith('.ts') ? CODE_ROOT : dirname(CODE_ROOT);

export interface ShellEnvironment {
  readonly cwd: string;
  /** The value of `PATH`. */
  readonly path: string;
}

const currentShell = (): ShellEnvironment => ({ cwd: process.cwd(), path: process.env['PATH'] ?? '' });

function isInside(folder: string, path: string): boolean {
  const relativePath = relative(folder, path);
  return relativePath.split(sep)[0] !== '..' && !isAbsolute(relativePath);
}

/**
 * Returns how the user invokes the CLI: `zonewright` after a global install, or `npx zonewright` in a checkout or a
 * project that depends on the package. Elsewhere it is the launcher's path, because `npx` would search a registry.
 *
 * @param root folder of this package
 */
export function commandName(shell: ShellEnvironment = currentShell(), root: string = PACKAGE_ROOT): string {
  const ownRoot = realpathSync(root);
  const isOwn = (file: string): boolean => existsSync(file) && isInside(ownRoot, realpathSync(file));
  // npm adds these folders to PATH for the duration of one command.
  const permanentFolders = shell.path
    .split(delimiter)
    .filter((folder) => !folder.endsWith(join('node_modules', '.bin')));
  const onPath = permanentFolders.map((folder) => resolve(shell.cwd, folder, 'zonewright')).find(existsSync);
  if (onPath !== undefined && isOwn(onPath)) return 'zonewright';
  for (let folder = realpathSync(shell.cwd); ; folder = dirname(folder)) {
    if (folder === ownRoot || isOwn(join(folder, 'node_modules/.bin/zonewright'))) return 'npx zonewright';
    if (folder === dirname(folder)) return quoteShellWord(join(ownRoot, 'bin/cli.mjs'));
  }
}

/** Formats a path for display: relative if it is inside the working directory, and absolute otherwise. */
export function displayPath(path: string, cwd: string = process.cwd()): string {
  const absolute = resolve(cwd, path);
  if (!isInside(cwd, absolute)) return absolute;
  const relativePath = relative(cwd, absolute) || '.';
  return relativePath.startsWith('-') ? `./${relativePath}` : relativePath;
}

/** Quotes a word if a shell would split or expand it. */
export const quoteShellWord = (word: string): string => quote(word);

export const commandLine = (args: readonly string[], name: string = commandName()): string =>
  [name, ...args.map(quoteShellWord)].join(' ');

/** Formats commands as indented lines, each followed by its explanation as an aligned shell comment. */
export function formatCommandsWithComments(
  rows: ReadonlyArray<readonly [command: string, comment: string]>,
): string[] {
  const width = Math.max(...rows.map(([command]) => command.length));
  return rows.map(([command, comment]) => `  ${command.padEnd(width)}  # ${comment}`);
}
