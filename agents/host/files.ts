import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { writeAtomically } from '../../connections/atomic-write.ts';

export interface MachineFile {
  readonly path: string;
  readonly text: string;
  /** Default 0644. */
  readonly mode?: number;
  /** A user name on the machine, or the uid of a user that exists only in containers. Default root. */
  readonly owner?: string | number;
}

/** Accesses the machine's files; `root` is `/` except in tests. Writes are atomic, so they survive a power cut. */
export class MachineFiles {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  at(path: string): string {
    return join(this.#root, path);
  }

  read(path: string): string | undefined {
    try {
      return readFileSync(this.at(path), 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
  }

  /** Returns whether anything changed: contents, mode or owner. */
  write({ path, text, mode = 0o644, owner = 'root' }: MachineFile): boolean {
    const { uid, gid } = this.#user(owner);
    const target = this.at(path);
    if (this.read(path) === text) {
      const { mode: now, uid: nowUid, gid: nowGid } = statSync(target);
      if ((now & 0o777) === mode && nowUid === uid && nowGid === gid) return false;
    }
    mkdirSync(dirname(target), { recursive: true });
    writeAtomically(target, text, { mode, owner: { uid, gid } });
    return true;
  }

  /** Writes files relative to a folder. A new folder appears atomically with all of its files. */
  writeTogether(folder: string, files: readonly MachineFile[]): void {
    const exists = existsSync(this.at(folder));
    const into = exists ? folder : `${folder}.partial`;
    if (!exists) this.remove(into);
    for (const file of files) this.write({ ...file, path: `${into}/${file.path}` });
    if (!exists) renameSync(this.at(into), this.at(folder));
  }

  /** Lists a folder's entries; empty if the folder does not exist. */
  list(folder: string): readonly string[] {
    return existsSync(this.at(folder)) ? readdirSync(this.at(folder)) : [];
  }

  /** Removes a folder recursively. Succeeds if it does not exist. */
  remove(folder: string): void {
    rmSync(this.at(folder), { recursive: true, force: true });
  }

  /** Changes the owner of a folder recursively. */
  chownRecursive(path: string, owner: string): void {
    const { uid, gid } = this.#user(owner);
    const folder = this.at(path);
    for (const name of ['', ...readdirSync(folder, { recursive: true, encoding: 'utf8' })])
      chownSync(join(folder, name), uid, gid);
  }

  /** Writes without the atomic rename, for special files such as those in /proc. */
  writeInPlace(path: string, text: string): void {
    writeFileSync(this.at(path), text);
  }

  #user(name: string | number): { uid: number; gid: number } {
    if (typeof name === 'number') return { uid: name, gid: name };
    const line = this.read('/etc/passwd')
      ?.split('\n')
      .find((each) => each.startsWith(`${name}:`));
    const [, , uid, gid] = line?.split(':') ?? [];
    if (uid === undefined || gid === undefined)
      throw new Error(`Cannot find user "${name}": expected it in /etc/passwd`);
    return { uid: Number(uid), gid: Number(gid) };
  }
}
