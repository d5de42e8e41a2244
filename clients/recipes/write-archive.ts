import { createHash, type Hash } from 'node:crypto';
import { constants, createReadStream, createWriteStream } from 'node:fs';
import { Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { pack, type Pack } from 'tar-stream';
import { ZonewrightError } from '../../domain/errors.ts';
import type { ArchiveEntry } from '../../domain/archive.ts';

export interface EntryToWrite extends ArchiveEntry {
  readonly content: { readonly file: string } | { readonly text: string };
}

/**
 * Writes a tar.gz whose bytes depend on the entries only: their order is the caller's, and times, users and groups
 * are zero. Streams, so memory does not grow with what is packed.
 *
 * @throws {ZonewrightError} when a file is no longer what was listed
 */
export async function writeArchive(
  entries: readonly EntryToWrite[],
  to: string,
): Promise<{ sha256: string; bytes: number }> {
  const tar = pack();
  const hash = createHash('sha256');
  let bytes = 0;
  const counting = passing((chunk) => {
    hash.update(chunk);
    bytes += chunk.length;
  });
  // Level 1: executables shrink nearly as much as at 6, in a third of the time.
  const written = pipeline(tar, createGzip({ level: 1 }), counting, createWriteStream(to));
  const filled = (async () => {
    for (const entry of entries) await writeEntry(tar, entry);
    tar.finalize();
  })().catch((error: unknown) => {
    tar.destroy(error as Error);
    throw error;
  });
  const [writing, filling] = await Promise.allSettled([written, filled]);
  // A failure to fill destroys the pipeline too; it is the cause.
  if (filling.status === 'rejected') throw filling.reason;
  if (writing.status === 'rejected') throw writing.reason;
  return { sha256: hash.digest('hex'), bytes };
}

async function writeEntry(tar: Pack, { path, mode, bytes, sha256, content }: EntryToWrite): Promise<void> {
  const isFolder = path.endsWith('/');
  const header = {
    name: path,
    // tar-stream takes the type from these bits, and without them would replace a mode of 0000 with its default.
    mode: mode | (isFolder ? constants.S_IFDIR : constants.S_IFREG),
    size: bytes,
    mtime: new Date(0),
    uid: 0,
    gid: 0,
    uname: '',
    gname: '',
  };
  if (isFolder) return void tar.entry(header);
  const source =
    'text' in content ? Readable.from([Buffer.from(content.text)]) : createReadStream(content.file);
  const hash: Hash = createHash('sha256');
  try {
    await pipeline(
      source,
      passing((chunk) => hash.update(chunk)),
      tar.entry(header),
    );
  } catch (cause) {
    throw new ZonewrightError('Conflict', `Cannot pack "${path}": its size changed while it was packed`, {
      cause,
    });
  }
  if (hash.digest('hex') === sha256) return;
  throw new ZonewrightError('Conflict', `Cannot pack "${path}": it changed while it was packed`);
}

const passing = (see: (chunk: Buffer) => void): Transform =>
  new Transform({
    transform(chunk: Buffer, _encoding, done) {
      see(chunk);
      done(null, chunk);
    },
  });
