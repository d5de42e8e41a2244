import { createHash } from 'node:crypto';
import { createReadStream, type BigIntStats } from 'node:fs';
import { mkdir, readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { writeAtomically } from '../../connections/atomic-write.ts';

/**
 * A cache of files' SHA-256 hashes, keyed by path, inode and ctime. Unlike mtime, ctime cannot be set by builds or
 * copies, so changed contents never match a cached entry. Repacking a 500 MB folder then costs one stat per file.
 */
export class FileHashes {
  readonly #store: string;
  readonly #known: Map<string, string>;
  #changed = false;

  private constructor(store: string, known: Map<string, string>) {
    this.#store = store;
    this.#known = known;
  }

  static async open(cache: string): Promise<FileHashes> {
    const store = join(cache, 'recipes', 'hashes.json');
    try {
      const entries = Object.entries(JSON.parse(await readFile(store, 'utf8')) as Record<string, string>);
      return new FileHashes(store, new Map(entries));
    } catch {
      // The cache is missing or damaged; start empty.
      return new FileHashes(store, new Map());
    }
  }

  async of(path: string): Promise<string> {
    const before = await stat(path, { bigint: true });
    const cached = this.#known.get(identity(path, before));
    if (cached !== undefined) return cached;
    const hash = createHash('sha256');
    await pipeline(createReadStream(path), hash);
    const sha256 = hash.digest('hex');
    // Do not cache a file written just now: it could change again within the timestamp's granularity.
    if (Date.now() - Number(before.ctimeMs) > 2000) {
      this.#known.set(identity(path, before), sha256);
      this.#changed = true;
    }
    return sha256;
  }

  /** Saves the cache. If two processes save, the later one wins, which only costs rehashing. */
  async save(): Promise<void> {
    if (!this.#changed) return;
    await mkdir(dirname(this.#store), { recursive: true });
    writeAtomically(this.#store, JSON.stringify(Object.fromEntries(this.#known)));
  }
}

const identity = (path: string, { dev, ino, ctimeNs }: BigIntStats): string =>
  `${path}:${dev}:${ino}:${ctimeNs}`;
