import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import type { ArchiveSource } from './validate.ts';

/** The line with which a recipe starts the API server; empty if it has none. As in systemd, the last drop-in wins. */
export async function apiServerCommandOfRecipe(sources: readonly ArchiveSource[]): Promise<string> {
  const units = sources.filter(({ path }) => basename(path) === 'kube-apiserver.service');
  const dropIns = sources
    .filter(({ path }) => /\/kube-apiserver\.service\.d\/[^/]+\.conf$/.test(path))
    .toSorted((a, b) => (basename(a.path) < basename(b.path) ? -1 : 1));
  const texts = await Promise.all([...units, ...dropIns].map(({ file }) => readFile(file, 'utf8')));
  const command = texts
    .flatMap((text) =>
      text
        .replaceAll(/^\s*[#;].*\n/gm, '')
        .replaceAll('\\\n', ' ')
        .split('\n'),
    )
    .findLast((line) => /^\s*ExecStart\s*=/.test(line));
  return command ?? '';
}
