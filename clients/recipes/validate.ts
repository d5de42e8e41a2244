/** What of a recipe's files no builder could put in its place or run: found before anything is uploaded. */
import { open } from 'node:fs/promises';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { isKept } from '../../domain/image/cleanup-paths.ts';

/** A file or an empty folder that goes into an archive. */
export interface ArchiveSource {
  /** Path in the archive. That of an empty folder ends with a slash. */
  readonly path: string;
  /** Where its contents are now. */
  readonly file: string;
  readonly mode: number;
}

export async function impossible(sources: readonly ArchiveSource[]): Promise<InputIssue[]> {
  const scripts = sources.filter(({ path }) => path === 'install.sh' || path.startsWith('install.d/'));
  return [
    ...clashing(sources),
    ...forgotten(sources),
    ...sources.flatMap(impossibleName),
    ...(await Promise.all(scripts.map(unrunnable))).flat(),
  ];
}

/** Two files for one place, or one where another needs a folder. */
function clashing(sources: readonly ArchiveSource[]): InputIssue[] {
  const files = new Map<string, string>();
  const issues: InputIssue[] = [];
  for (const { path, file } of sources) {
    const other = files.get(path);
    if (other !== undefined && !path.endsWith('/'))
      issues.push({ path: 'files', value: path, expected: `one file there, not ${other} and ${file}` });
    files.set(path, file);
  }
  for (const { path } of sources)
    for (let above = folderOf(path); above !== ''; above = folderOf(above))
      if (files.has(above))
        issues.push({ path: 'files', value: path, expected: `a folder above it, not the file "${above}"` });
  return issues;
}

const folderOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')));

const forgotten = (sources: readonly ArchiveSource[]): InputIssue[] =>
  sources
    .filter(({ path }) => path.startsWith('root/') && !isKept(path.slice('root'.length).replace(/\/$/, '')))
    .map(({ path }) => ({
      path: 'files',
      value: path.slice('root'.length),
      expected: 'a place that is kept: machines of an image have nothing there when they boot',
    }));

/** Linux's NAME_MAX; and its PATH_MAX, less room for the temporary name that a file is written under. */
const MAX_NAME_BYTES = 255;
const MAX_PATH_BYTES = 4000;

function impossibleName({ path }: ArchiveSource): InputIssue[] {
  const value = path.replace(/^root\//, '/');
  const issue = (expected: string): InputIssue[] => [{ path: 'files', value, expected }];
  if (value.includes('\0')) return issue('a path without a NUL character');
  if (Buffer.byteLength(value) > MAX_PATH_BYTES) return issue(`a path of at most ${MAX_PATH_BYTES} bytes`);
  if (value.split('/').some((name) => Buffer.byteLength(name) > MAX_NAME_BYTES))
    return issue(`names of at most ${MAX_NAME_BYTES} bytes`);
  return [];
}

/** The kernel runs a script by its first line, and takes a carriage return for part of the program's name. */
async function unrunnable({ file }: ArchiveSource): Promise<InputIssue[]> {
  const line = await firstLine(file);
  if (/^#! *\/\S[^\r]*$/.test(line) || line.startsWith('\x7fELF')) return [];
  const expected = 'a first line that names its program, e.g. "#!/bin/sh", with a plain line end';
  return [{ path: 'install', value: line, expected }];
}

/**
 * Refuses scripts that were saved in a Windows format. Other files may have any bytes, and so may a script that is not executable,
 * unless it is for a shell: a shell fails on CRLF however it is started.
 *
 * @throws {InvalidInput} naming each such script
 */
export async function mustBeRunnable(sources: readonly ArchiveSource[], where: string): Promise<void> {
  const issues: InputIssue[] = [];
  for (const { path, file, mode } of sources) {
    if (path.endsWith('/')) continue;
    const line = await firstLine(file);
    const isExecutable = (mode & 0o111) !== 0;
    const refuse = (expected: string): void => void issues.push({ path: where, value: file, expected });
    if (/^\uFEFF?#!.*\r/.test(line) && (isExecutable || /\b(ba|da|k|z)?sh\b/.test(line)))
      refuse('a script with Unix line ends (LF): Linux cannot run it with those of Windows (CRLF)');
    else if (line.startsWith('\uFEFF#!') && isExecutable)
      refuse('a script without a byte order mark: Linux cannot run it with one before "#!"');
  }
  if (issues.length > 0) throw new InvalidInput('recipe', issues);
}

async function firstLine(file: string): Promise<string> {
  const handle = await open(file);
  try {
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(256), 0, 256, 0);
    return buffer.toString('utf8', 0, bytesRead).split('\n')[0] ?? '';
  } finally {
    await handle.close();
  }
}
