/** Converts a user's file into a snapshot that etcdutl can restore. The format is detected from the content, not the name. */
import { createWriteStream } from 'node:fs';
import { open, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { NoMatchingKey } from '../../connections/backups/age.ts';
import { ByteReader } from '../../connections/backups/byte-reader.ts';
import type { SnapshotKey } from '../../connections/backups/snapshot-keys.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { requireDiskSpace } from '../etcd/disk-space.ts';
import { formatMegabytes } from '../etcd/progress.ts';
import { SnapshotRejected } from '../etcd/scratch.ts';
import { ARCHIVE_FORMATS, readFileInChunks, type ArchiveEntry } from './archive-formats.ts';

export interface SnapshotFile {
  readonly path: string;
  readonly bytes: number;
  readonly hasChecksum: boolean;
  /** The file's name in the archive that it came from. */
  readonly entry?: string | undefined;
}

const MEBIBYTE = 2 ** 20;
const MAX_LAYERS = 6;
/** Enough to see a tar header, and both meta pages of a database with pages of up to 64 KiB. */
const HEAD_BYTES = 65 * 1024;

/** Unpacks into `workDir` if necessary. @throws {SnapshotRejected} unless the file holds one complete etcd database */
export async function prepareSnapshotFile(
  source: string,
  workDir: string,
  signal: AbortSignal,
  keys: readonly SnapshotKey[] = [],
): Promise<SnapshotFile> {
  const { size } = await stat(source);
  if (size === 0) throw new SnapshotRejected('it is empty');
  const head = await readHead(source);
  // A running member locks its file, and etcdutl would wait for that lock. A file without a checksum is therefore copied.
  if (isDatabase(head) && describeDatabase(head, size).hasChecksum)
    return { path: source, bytes: size, hasChecksum: true };
  if (isDatabase(head)) {
    await requireDiskSpace(workDir, 2 * size);
    const path = join(workDir, 'member.db');
    await pipeline(readFileInChunks(source), createWriteStream(path, { mode: 0o600 }), { signal });
    return { path, ...describeDatabase(await readHead(path), (await stat(path)).size) };
  }
  const search = new Search(workDir, Math.max(1024 * MEBIBYTE, 50 * size), keys, signal);
  const content = readFileInChunks(source);
  await search.visit({ content, path: source }, 0).finally(() => content.destroy());
  return search.choose();
}

/** Reads the beginning of a file, padded with zeros. */
async function readHead(path: string): Promise<Buffer> {
  await using handle = await open(path);
  return (await handle.read({ buffer: Buffer.alloc(HEAD_BYTES), position: 0 })).buffer;
}

/** Offsets in the two meta pages at the start of a bbolt database. */
const META = { magic: 16, pageSize: 24, pages: 56, end: 64 };
const CHECKSUM_BYTES = 32;
const isDatabase = (head: Buffer): boolean =>
  head.length >= META.end && head.readUInt32LE(META.magic) === 0xed0cdaed;

/** The size that the database's header gives. */
function bytesInUse(head: Buffer): number {
  const pageSize = head.readUInt32LE(META.pageSize);
  const metas = [head, head.subarray(pageSize)].filter(isDatabase);
  return pageSize * Math.max(...metas.map((meta) => Number(meta.readBigUInt64LE(META.pages))));
}

function describeDatabase(head: Buffer, bytes: number): Pick<SnapshotFile, 'bytes' | 'hasChecksum'> {
  if (bytes < bytesInUse(head))
    throw new SnapshotRejected(
      `it is truncated: it has ${bytes} bytes, expected at least ${bytesInUse(head)}`,
    );
  const rest = bytes % head.readUInt32LE(META.pageSize);
  if (rest !== 0 && rest !== CHECKSUM_BYTES)
    throw new SnapshotRejected(
      `it is truncated or damaged: ${rest} bytes follow its last page, expected a checksum of ${CHECKSUM_BYTES}`,
    );
  return { bytes, hasChecksum: rest !== 0 };
}

class ArchiveTooLarge extends SnapshotRejected {}

/** Searches nested archives for etcd databases. Only databases, and zip files inside other archives, are written to disk. */
class Search {
  readonly #workDir: string;
  readonly #keys: readonly SnapshotKey[];
  readonly #signal: AbortSignal;
  readonly #found: SnapshotFile[] = [];
  /** Why an entry of an archive could not be searched. */
  readonly #problems: string[] = [];
  /** How many more bytes may be unpacked. A database adds its own size. */
  #budget: number;
  #unpacked = 0;
  #files = 0;
  #hasEntries = false;

  constructor(workDir: string, budget: number, keys: readonly SnapshotKey[], signal: AbortSignal) {
    this.#workDir = workDir;
    this.#budget = budget;
    this.#keys = keys;
    this.#signal = signal;
  }

  async visit(
    { content, path, name }: ArchiveEntry & { readonly path?: string },
    layer: number,
  ): Promise<void> {
    const reader = new ByteReader(this.#counted(content));
    const head = await reader.peek(HEAD_BYTES);
    if (isDatabase(head)) return this.#saveDatabase(reader, head, name);
    const format = ARCHIVE_FORMATS.find(({ matches }) => matches(head));
    if (format === undefined || layer === MAX_LAYERS) return;
    const asFile = async (): Promise<string> => path ?? this.#save(reader.take(), Infinity);
    try {
      for await (const entry of format.unpack(reader.take(), { asFile, keys: this.#keys }))
        if (entry.name === undefined) await this.visit({ ...entry, name }, layer + 1);
        else await this.#visitEntry(entry, layer + 1);
    } catch (cause) {
      if (cause instanceof SnapshotRejected || this.#isFatal(cause)) throw cause;
      if (cause instanceof NoMatchingKey)
        throw new SnapshotRejected(
          this.#keys.length === 0
            ? 'it is encrypted; specify --key-file'
            : 'it is encrypted with a key that is not in the key file',
        );
      throw new SnapshotRejected(`it cannot be unpacked as ${format.name}: ${(cause as Error).message}`, {
        cause,
      });
    }
  }

  /** A damaged entry does not hide a good snapshot beside it. */
  async #visitEntry(entry: ArchiveEntry, layer: number): Promise<void> {
    this.#hasEntries = true;
    await this.visit(entry, layer).catch((error: Error) => {
      if (this.#isFatal(error)) throw error;
      this.#problems.push(`${entry.name}: ${error.message}`);
    });
  }

  #isFatal(error: unknown): boolean {
    const isOfDisk = error instanceof ZonewrightError || (error as NodeJS.ErrnoException).syscall === 'write';
    return this.#signal.aborted || isOfDisk || error instanceof ArchiveTooLarge;
  }

  async *#counted(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of content) {
      this.#signal.throwIfAborted();
      this.#unpacked += chunk.length;
      if (this.#unpacked > this.#budget)
        throw new ArchiveTooLarge(
          `it unpacks to more than ${formatMegabytes(this.#budget)} that are not an etcd database; extract the snapshot yourself`,
        );
      yield chunk;
    }
  }

  async #saveDatabase(reader: ByteReader, head: Buffer, entry: string | undefined): Promise<void> {
    // A member's file is larger than what it uses, because bbolt grows it in steps.
    const limit = 2 * bytesInUse(head) + 64 * MEBIBYTE;
    await requireDiskSpace(this.#workDir, 2 * bytesInUse(head));
    this.#budget += MAX_LAYERS * limit;
    const path = await this.#save(reader.take(), limit);
    this.#found.push({ path, entry, ...describeDatabase(head, (await stat(path)).size) });
  }

  async #save(content: AsyncIterable<Buffer>, limit: number): Promise<string> {
    const workDir = this.#workDir;
    const step = 64 * MEBIBYTE;
    async function* guarded(): AsyncGenerator<Buffer, void> {
      let bytes = 0;
      let checked = step;
      for await (const chunk of content) {
        bytes += chunk.length;
        if (bytes > limit)
          throw new ArchiveTooLarge('it is damaged: it is far larger than the header of its database says');
        if (bytes > checked) await requireDiskSpace(workDir, step).then(() => (checked += step));
        yield chunk;
      }
    }
    const path = join(workDir, `unpacked-${this.#files++}`);
    await pipeline(guarded(), createWriteStream(path, { mode: 0o600 }), { signal: this.#signal });
    return path;
  }

  /** Prefers a snapshot, which has a checksum, to the file of a member. */
  async choose(): Promise<SnapshotFile> {
    const snapshots = this.#found.filter(({ hasChecksum }) => hasChecksum);
    const best = snapshots.length > 0 ? snapshots : this.#found;
    const [chosen, other] = best;
    if (chosen !== undefined && other === undefined) {
      for (const { path } of this.#found) if (path !== chosen.path) await rm(path);
      return chosen;
    }
    if (!this.#hasEntries)
      throw new SnapshotRejected(
        `it is not an etcd database; expected a file from "etcdctl snapshot save" or a member's db file, plain or as ${ARCHIVE_FORMATS.map(({ name }) => name).join(', ')}`,
      );
    const found = best.map(({ entry }) => entry).join(', ') || 'none';
    throw new SnapshotRejected(
      [`expected one etcd database in it, found ${found}`, ...this.#problems.slice(0, 3)].join('; '),
    );
  }
}
