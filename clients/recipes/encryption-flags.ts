import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { hasEncryptionFlags } from '../../domain/pki/secrets-encryption.ts';
import type { ArchiveSource } from './validate.ts';

/** Whether a recipe starts the API server with the flags that encrypt Secrets. As in systemd, the last drop-in wins. */
export async function recipeEncryptsSecrets(sources: readonly ArchiveSource[]): Promise<boolean> {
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
  return command !== undefined && hasEncryptionFlags(command);
}
