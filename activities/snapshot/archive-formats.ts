/** The forms in which backup tools and scripts pack a snapshot. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, type ReadStream } from 'node:fs';
import { Readable, type Transform } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createInflate } from 'node:zlib';
import { decryptIfEncrypted } from '../../connections/backups/age.ts';
import { ByteReader } from '../../connections/backups/byte-reader.ts';
import type { SnapshotKey } from '../../connections/backups/snapshot-keys.ts';
import { decompressStream, isZstd, through } from '../../connections/backups/zstd.ts';

type Content = AsyncIterable<Uint8Array>;

export interface ArchiveEntry {
  /** Absent for a compressed or encrypted file, which has a single unnamed entry. */
  readonly name?: string | undefined;
  /** Valid until the next entry is requested. It need not be read to its end. */
  readonly content: Content;
}

interface UnpackOptions {
  readonly keys: readonly SnapshotKey[];
  /** Returns the path of a file with the packed content, for a format that cannot be read as a stream. */
  readonly asFile: () => Promise<string>;
}

interface ArchiveFormat {
  readonly name: string;
  readonly matches: (head: Buffer) => boolean;
  readonly unpack: (packed: Content, options: UnpackOptions) => AsyncIterable<ArchiveEntry>;
}

const CHUNKS = { chunkSize: 256 * 1024 };

export const readFileInChunks = (path: string): ReadStream =>
  createReadStream(path, { highWaterMark: CHUNKS.chunkSize });

const hasMagic =
  (hex: string, at = 0) =>
  (head: Buffer): boolean =>
    head.toString('hex', at, at + hex.length / 2) === hex;

/** For a format that wraps a single stream. */
const wrapping = (
  unwrap: (packed: Content, options: UnpackOptions) => AsyncGenerator<Uint8Array, void>,
): ArchiveFormat['unpack'] =>
  async function* (packed, options) {
    const content = unwrap(packed, options);
    try {
      yield { content };
    } finally {
      await content.return();
    }
  };

const withZlib = (create: (options: typeof CHUNKS) => Transform) =>
  wrapping((packed) => through(packed, create(CHUNKS)));

export const ARCHIVE_FORMATS: readonly ArchiveFormat[] = [
  // First, because a tar file begins with a name, which can look like any magic number.
  { name: 'tar', matches: hasMagic('7573746172', 257), unpack: untar },
  { name: 'zip', matches: hasMagic('504b0304'), unpack: unzip },
  { name: 'gzip', matches: hasMagic('1f8b'), unpack: withZlib(createGunzip) },
  {
    name: 'zlib',
    matches: (head) => /^78(01|5e|9c|da)/.test(head.toString('hex', 0, 2)),
    unpack: withZlib(createInflate),
  },
  { name: 'zstd', matches: isZstd, unpack: wrapping(decompressStream) },
  {
    name: 'xz',
    matches: hasMagic('fd377a585a00'),
    unpack: wrapping((packed) => throughProgram(packed, 'xz')),
  },
  {
    name: 'bzip2',
    matches: hasMagic('425a68'),
    unpack: wrapping((packed) => throughProgram(packed, 'bzip2')),
  },
  {
    name: 'age',
    matches: hasMagic(Buffer.from('age-encryption.org/').toString('hex')),
    unpack: wrapping((packed, { keys }) => decryptIfEncrypted(packed, keys)),
  },
];

async function* throughProgram(packed: Content, program: string): AsyncGenerator<Buffer, void> {
  const child = spawn(program, ['-dc']);
  await once(child, 'spawn').catch((cause: unknown) => {
    throw new Error(`"${program}" is not on PATH`, { cause });
  });
  const feeding = pipeline(packed, child.stdin).then(
    () => undefined,
    (error: NodeJS.ErrnoException) => error,
  );
  const ended = Promise.all([once(child, 'close'), text(child.stderr)]);
  try {
    yield* child.stdout as AsyncIterable<Buffer>;
    const [[[code], problem], failure] = await Promise.all([ended, feeding]);
    if (code === 0) return;
    throw failure && !/EPIPE|ERR_STREAM/.test(failure.code ?? '')
      ? failure
      : new Error(problem.trim().split('\n')[0]);
  } finally {
    child.kill();
    child.stdin.destroy();
    await feeding;
  }
}

async function* unzip(_packed: Content, { asFile }: UnpackOptions): AsyncGenerator<ArchiveEntry, void> {
  // Names are only shown, so the library need not refuse entries with an absolute path.
  const archive = await (await import('yauzl')).openPromise(await asFile(), { decodeStrings: false });
  for await (const entry of archive.eachEntry()) {
    const name = entry.fileNameRaw.toString();
    if (entry.uncompressedSize === 0) continue;
    const content = (async function* (): AsyncGenerator<Buffer, void> {
      if (entry.isEncrypted()) throw new Error('it has a password');
      yield* (await archive.openReadStreamPromise(entry)) as AsyncIterable<Buffer>;
    })();
    try {
      yield { name, content };
    } finally {
      await content.return();
    }
  }
}

async function* untar(packed: Content): AsyncGenerator<ArchiveEntry, void> {
  const archive = (await import('tar-stream')).extract();
  const input = Readable.from(packed, { objectMode: false }).on('error', (error) => archive.destroy(error));
  input.pipe(archive as unknown as NodeJS.WritableStream);
  try {
    for await (const entry of archive) {
      const reader = new ByteReader(entry as AsyncIterable<Uint8Array>);
      yield { name: entry.header.name, content: reader.take() };
      for await (const _ of reader.take());
    }
  } finally {
    input.destroy();
  }
}
