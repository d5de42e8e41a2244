/** Replaces files so that neither a concurrent reader, a full disk nor a power cut ever shows half of one. */
import { randomBytes } from 'node:crypto';
import { chmodSync, chownSync, existsSync, renameSync, rmSync, writeFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface WriteOptions {
  /** The exact mode, whatever the umask. Default: that of any new file. */
  readonly mode?: number | undefined;
  /** Default: this process's user and group. */
  readonly owner?: { readonly uid: number; readonly gid: number } | undefined;
}

/** A temporary file beside its destination. Disposal deletes it, unless it was committed. */
export interface Draft extends Disposable {
  readonly path: string;
  /** Renames the draft to its destination. */
  commit(): void;
}

/** Names a draft, for a caller that fills or checks the file in several steps. */
export function draftOf(destination: string): Draft {
  // The name begins with a dot, so that programs which watch the folder, such as the kubelet, ignore the file.
  const path = join(dirname(destination), `.zonewright-${randomBytes(6).toString('hex')}.partial`);
  return {
    path,
    commit: () => renameSync(path, destination),
    [Symbol.dispose]: () => {
      if (existsSync(path)) rmSync(path);
    },
  };
}

/** Creates the draft's file, and flushes it to disk. */
export function writeDraft(
  { path }: Draft,
  content: string | Uint8Array,
  { mode, owner }: WriteOptions = {},
): void {
  writeFileSync(path, content, { flag: 'wx', flush: true, mode });
  if (owner !== undefined) chownSync(path, owner.uid, owner.gid);
  // Only the umask can have removed permissions. Some file systems, such as FAT, refuse every change of mode.
  if (mode !== undefined && (mode & ~statSync(path).mode) !== 0) chmodSync(path, mode);
}

/** Creates or replaces a file. Its folder must exist. */
export function writeAtomically(path: string, content: string | Uint8Array, options?: WriteOptions): void {
  using draft = draftOf(path);
  writeDraft(draft, content, options);
  draft.commit();
}
