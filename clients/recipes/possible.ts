/** What of a recipe's files no builder could put in its place or run: found before anything is uploaded. */
import { open } from 'node:fs/promises';
import type { InputIssue } from '../../domain/errors.ts';
import { isKept } from '../../domain/image/cleaned.ts';

/** A file that goes into an archive. */
export interface ArchiveSource {
  /** Path in the archive. */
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
    ...(await Promise.all(scripts.map(unrunnable))).flat(),
  ];
}

/** Two files for one place, or one where another needs a folder. */
function clashing(sources: readonly ArchiveSource[]): InputIssue[] {
  const files = new Map<string, string>();
  const issues: InputIssue[] = [];
  for (const { path, file } of sources) {
    const other = files.get(path);
    if (other !== undefined)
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
    .filter(({ path }) => path.startsWith('root/') && !isKept(path.slice('root'.length)))
    .map(({ path }) => ({
      path: 'files',
      value: path.slice('root'.length),
      expected: 'a place that is kept: machines of an image have nothing there when they boot',
    }));

/** The kernel runs a script by its first line, and takes a carriage return for part of the program's name. */
async function unrunnable({ file }: ArchiveSource): Promise<InputIssue[]> {
  const handle = await open(file);
  try {
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(256), 0, 256, 0);
    const [line = ''] = buffer.toString('utf8', 0, bytesRead).split('\n');
    if (/^#! *\/\S[^\r]*$/.test(line) || line.startsWith('\x7fELF')) return [];
    const expected = 'a first line that names its program, e.g. "#!/bin/sh", with a plain line end';
    return [{ path: 'install', value: line, expected }];
  } finally {
    await handle.close();
  }
}
