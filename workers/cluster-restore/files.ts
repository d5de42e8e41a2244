/** Changes of files that a power cut leaves either complete or not begun. */
import { closeSync, fsyncSync, mkdirSync, openSync, renameSync } from 'node:fs';
import { dirname } from 'node:path';
import { writeAtomically } from '../../connections/atomic-write.ts';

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

export function writeDurably(file: string, text: string): void {
  const folder = dirname(file);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  writeAtomically(file, text, { mode: 0o600 });
  for (const changed of [dirname(folder), folder]) syncToDisk(changed);
}
