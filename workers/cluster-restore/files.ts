/** Changes of files that a power cut leaves either complete or not begun. */
import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

export function syncToDisk(path: string): void {
  const handle = openSync(path, 'r');
  try {
    fsyncSync(handle);
  } finally {
    closeSync(handle);
  }
}

/** Both paths must be on one file system. */
export function moveDurably(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 });
  renameSync(from, to);
  for (const folder of [dirname(dirname(to)), dirname(to), dirname(from)]) syncToDisk(folder);
}

/** The temporary file's name begins with a dot, because the kubelet ignores such manifests. */
export function writeDurably(file: string, text: string): void {
  const temporary = `${dirname(file)}/.zonewright-new`;
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writeFileSync(temporary, text, { mode: 0o600, flush: true });
  moveDurably(temporary, file);
}
