/** Finds recipe files that the builder could not install or run, before anything is uploaded. */
import { open } from 'node:fs/promises';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { pathSurvivesImageCleanup } from '../../domain/image/cleanup-paths.ts';

/** A file or an empty folder that goes into an archive. */
export interface ArchiveSource {
  /** Path in the archive. An empty folder's path ends with a slash. */
  readonly path: string;
  /** Local path of the contents. */
  readonly file: string;
  readonly mode: number;
}

export async function findRecipeArchiveIssues(sources: readonly ArchiveSource[]): Promise<InputIssue[]> {
  const scripts = sources.filter(({ path }) => path === 'install.sh' || path.startsWith('install.d/'));
  return [
    ...conflictIssues(sources),
    ...volatilePathIssues(sources),
    ...sources.flatMap(nameIssues),
    ...(await Promise.all(scripts.map(shebangIssues))).flat(),
  ];
}

/** Finds two files with the same destination, and files whose path another entry needs as a folder. */
function conflictIssues(sources: readonly ArchiveSource[]): InputIssue[] {
  const files = new Map<string, string>();
  const issues: InputIssue[] = [];
  for (const { path, file } of sources) {
    const other = files.get(path);
    if (other !== undefined && !path.endsWith('/'))
      issues.push({
        path: 'files',
        value: path,
        expected: `one file at this destination, not both ${other} and ${file}`,
      });
    files.set(path, file);
  }
  for (const { path } of sources)
    for (let above = folderOf(path); above !== ''; above = folderOf(above))
      if (files.has(above))
        issues.push({
          path: 'files',
          value: path,
          expected: `its parent "${above}" to be a folder, not a file`,
        });
  return issues;
}

const folderOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

const volatilePathIssues = (sources: readonly ArchiveSource[]): InputIssue[] =>
  sources
    .filter(
      ({ path }) =>
        path.startsWith('root/') && !pathSurvivesImageCleanup(path.slice('root'.length).replace(/\/$/, '')),
    )
    .map(({ path }) => ({
      path: 'files',
      value: path.slice('root'.length),
      expected: 'a destination that persists in the image: this path is empty when a machine boots',
    }));

/** Linux's NAME_MAX, and its PATH_MAX minus room for the temporary name that a file is first written to. */
const MAX_NAME_BYTES = 255;
const MAX_PATH_BYTES = 4000;

function nameIssues({ path }: ArchiveSource): InputIssue[] {
  const value = path.replace(/^root\//, '/');
  const issue = (expected: string): InputIssue[] => [{ path: 'files', value, expected }];
  if (value.includes('\0')) return issue('a path without a NUL character');
  if (Buffer.byteLength(value) > MAX_PATH_BYTES) return issue(`a path of at most ${MAX_PATH_BYTES} bytes`);
  if (value.split('/').some((name) => Buffer.byteLength(name) > MAX_NAME_BYTES))
    return issue(`file and folder names of at most ${MAX_NAME_BYTES} bytes`);
  return [];
}

/** Checks the shebang line. The kernel would treat a carriage return as part of the interpreter's name. */
async function shebangIssues({ file }: ArchiveSource): Promise<InputIssue[]> {
  const line = await firstLine(file);
  if (/^#! *\/\S[^\r]*$/.test(line) || line.startsWith('\x7fELF')) return [];
  const expected = 'a shebang line, e.g. "#!/bin/sh", with a Unix line ending (LF)';
  return [{ path: 'install', value: line, expected }];
}

/**
 * Rejects scripts saved in a Windows format. Only executable scripts and shell scripts are checked: a shell fails on
 * CRLF however it is started.
 *
 * @throws {InvalidInput} naming each such script
 */
export async function assertUnixScripts(sources: readonly ArchiveSource[], where: string): Promise<void> {
  const issues: InputIssue[] = [];
  for (const { path, file, mode } of sources) {
    if (path.endsWith('/')) continue;
    const line = await firstLine(file);
    const isExecutable = (mode & 0o111) !== 0;
    const refuse = (expected: string): void => void issues.push({ path: where, value: file, expected });
    if (/^\uFEFF?#!.*\r/.test(line) && (isExecutable || /\b(ba|da|k|z)?sh\b/.test(line)))
      refuse('a script with Unix line endings (LF): Linux cannot run it with Windows line endings (CRLF)');
    else if (line.startsWith('\uFEFF#!') && isExecutable)
      refuse('a script without a byte order mark: Linux cannot run it with one before "#!"');
  }
  if (issues.length > 0) throw new InvalidInput('recipe', issues);
}

async function firstLine(file: string): Promise<string> {
  await using handle = await open(file);
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(256), 0, 256, 0);
  return buffer.toString('utf8', 0, bytesRead).split('\n')[0] ?? '';
}
