import { closeSync, openSync, readSync } from 'node:fs';
import { USER_INPUT_LIMITS } from '../domain/input/limits.ts';

/** Reads a file or pipe up to one byte past the size limit, which is enough for `parseYaml` to reject it. */
export function readFileUpToLimit(path: string): Uint8Array {
  const bytes = Buffer.allocUnsafe(USER_INPUT_LIMITS.fileBytes + 1);
  const file = openSync(path, 'r');
  try {
    let length = 0;
    let read = 0;
    do {
      read = readSync(file, bytes, length, bytes.length - length, null);
      length += read;
    } while (read > 0 && length < bytes.length);
    return bytes.subarray(0, length);
  } finally {
    closeSync(file);
  }
}
