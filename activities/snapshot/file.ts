/** Turns a user's file into one that etcdutl can restore. The format is told by the content, not by the name. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { open, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createInflateRaw, createZstdDecompress } from 'node:zlib';
import { SnapshotRejected, requireDiskSpace } from '../etcd/scratch.ts';
import { decryptIfEncrypted, NoMatchingKey } from '../../connections/backups/age.ts';
import type { SnapshotKey } from '../../connections/backups/snapshot-keys.ts';

export interface SnapshotFile {
  readonly path: string;
  readonly bytes: number;
  readonly hasChecksum: boolean;
}

type Unpack = (from: string, to: string, signal: AbortSignal, keys?: readonly SnapshotKey[]) => Promise<void>;

const CHUNKS = { chunkSize: 256 * 1024 };
const read = (path: string, range = {}) =>
  createReadStream(path, { highWaterMark: CHUNKS.chunkSize, ...range });
const write = (path: string) => createWriteStream(path, { mode: 0o600 });
const copy: Unpack = (from, to, signal) => pipeline(read(from), write(to), { signal });

const FORMATS: readonly { name: string; magic: string; at?: number; unpack: Unpack }[] = [
  {
    name: 'gzip',
    magic: '1f8b',
    unpack: (from, to, signal) => pipeline(read(from), createGunzip(CHUNKS), write(to), { signal }),
  },
  {
    name: 'zstd',
    magic: '28b52ffd',
    unpack: (from, to, signal) => pipeline(read(from), createZstdDecompress(CHUNKS), write(to), { signal }),
  },
  { name: 'xz', magic: 'fd377a585a00', unpack: withProgram('xz') },
  { name: 'bzip2', magic: '425a68', unpack: withProgram('bzip2') },
  { name: 'zip', magic: '504b0304', unpack: unzip },
  { name: 'tar', magic: '7573746172', at: 257, unpack: untar },
  { name: 'age', magic: Buffer.from('age-encryption.org/').toString('hex'), unpack: decrypt },
];
const MAX_LAYERS = 3;

/** Unpacks into `workDir` if necessary. @throws {SnapshotRejected} if the file is not a complete etcd database */
export async function prepareSnapshotFile(
  source: string,
  workDir: string,
  signal: AbortSignal,
  keys: readonly SnapshotKey[] = [],
): Promise<SnapshotFile> {
  let path = source;
  for (let layer = 0; layer < MAX_LAYERS; layer++) {
    const head = await readHead(path);
    const format = FORMATS.find(({ magic, at = 0 }) => head.toString('hex', at).startsWith(magic));
    if (format === undefined) break;
    const unpacked = join(workDir, `unpacked-${layer}`);
    await format.unpack(path, unpacked, signal, keys).catch((cause: NodeJS.ErrnoException) => {
      if (signal.aborted || cause.syscall === 'write') throw cause;
      if (cause instanceof NoMatchingKey)
        throw new SnapshotRejected(
          keys.length === 0
            ? 'it is encrypted; specify --key-file'
            : 'it is encrypted with a key that is not in the key file',
        );
      throw new SnapshotRejected(`it cannot be unpacked as ${format.name}: ${cause.message}`, { cause });
    });
    if (dirname(path) === workDir) await rm(path);
    path = unpacked;
  }
  const file = await inspect(path);
  if (file.hasChecksum || dirname(path) === workDir) return file;
  await requireDiskSpace(workDir, 2 * file.bytes);
  // A running member locks its file, and etcdutl would wait for that lock.
  await copy(path, join(workDir, 'member.db'), signal);
  return inspect(join(workDir, 'member.db'));
}

/** Reads 512 bytes, padded with zeros. */
export async function readHead(path: string, position = 0): Promise<Buffer> {
  const handle = await open(path);
  try {
    return (await handle.read({ buffer: Buffer.alloc(512), position })).buffer;
  } finally {
    await handle.close();
  }
}

/** Offsets in the two meta pages at the start of a bbolt database. */
const META = { magic: 16, pageSize: 24, pages: 56 };
const CHECKSUM_BYTES = 32;
const isDatabase = (head: Buffer): boolean => head.readUInt32LE(META.magic) === 0xed0cdaed;

async function inspect(path: string): Promise<SnapshotFile> {
  const [{ size: bytes }, head] = await Promise.all([stat(path), readHead(path)]);
  if (bytes === 0) throw new SnapshotRejected('it is empty');
  if (!isDatabase(head))
    throw new SnapshotRejected(
      `it is not an etcd database; expected a file from "etcdctl snapshot save" or a member's db file, plain or as ${FORMATS.map(({ name }) => name).join(', ')}`,
    );
  const pageSize = head.readUInt32LE(META.pageSize);
  const metas = [head, await readHead(path, pageSize)].filter(isDatabase);
  const needed = pageSize * Math.max(...metas.map((meta) => Number(meta.readBigUInt64LE(META.pages))));
  if (bytes < needed)
    throw new SnapshotRejected(`it is truncated: it has ${bytes} bytes, expected at least ${needed}`);
  const rest = bytes % pageSize;
  if (rest !== 0 && rest !== CHECKSUM_BYTES)
    throw new SnapshotRejected(
      `it is truncated or damaged: ${rest} bytes follow its last page, expected a checksum of ${CHECKSUM_BYTES}`,
    );
  return { path, bytes, hasChecksum: rest !== 0 };
}

function decrypt(
  from: string,
  to: string,
  signal: AbortSignal,
  keys: readonly SnapshotKey[] = [],
): Promise<void> {
  return pipeline(decryptIfEncrypted(read(from), keys), write(to), { signal });
}

function withProgram(program: string): Unpack {
  return async (from, to, signal) => {
    const child = spawn(program, ['-dc', '--', from], { stdio: ['ignore', 'pipe', 'pipe'] });
    await once(child, 'spawn').catch((cause: unknown) => {
      throw new Error(`"${program}" is not on PATH`, { cause });
    });
    const [[code], problem] = await Promise.all([
      once(child, 'close'),
      text(child.stderr),
      pipeline(child.stdout, write(to), { signal }),
    ]).finally(() => child.kill());
    if (code !== 0) throw new Error(problem.trim().split('\n')[0]);
  };
}

/** Unpacks the archive's first file, which is where k3s and RKE2 put the snapshot. */
async function unzip(from: string, to: string, signal: AbortSignal): Promise<void> {
  const header = await readHead(from);
  const [flags, method] = [header.readUInt16LE(6), header.readUInt16LE(8)];
  if ((flags & 1) !== 0 || method !== 8)
    throw new Error('expected the snapshot as its first entry, deflated and without a password');
  const start = 30 + header.readUInt16LE(26) + header.readUInt16LE(28);
  const [input, inflate] = [read(from, { start }), createInflateRaw(CHUNKS)];
  // The input is not part of the pipeline, because the rest of the archive is never read.
  input.on('error', (error) => inflate.destroy(error)).pipe(inflate);
  await pipeline(inflate, write(to), { signal }).finally(() => input.destroy());
}

/** Unpacks the archive's only database. Backup scripts often add the cluster's certificates. */
async function untar(from: string, to: string, signal: AbortSignal): Promise<void> {
  const archive = (await import('tar-stream')).extract();
  const input = read(from).on('error', (error) => archive.destroy(error));
  input.pipe(archive as unknown as NodeJS.WritableStream);
  const names: string[] = [];
  try {
    for await (const entry of archive) {
      const path = names.length === 0 ? to : `${to}.other`;
      await pipeline(entry, write(path), { signal });
      if (isDatabase(await readHead(path))) names.push(entry.header.name);
    }
  } finally {
    input.destroy();
  }
  if (names.length !== 1)
    throw new Error(`expected one etcd database in it, found ${names.join(', ') || 'none'}`);
}
