/** Compresses and decompresses streams with Zstandard (RFC 8878). */
import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib';
import { ByteReader } from './byte-reader.ts';

const CHUNK_BYTES = 256 * 1024;
/** The fastest regular level keeps up with etcd on one core. */
const LEVEL = 1;

/** The source may reuse its buffers. */
export async function* compressStream(source: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void> {
  const zstd = createZstdCompress({
    chunkSize: CHUNK_BYTES,
    params: { [constants.ZSTD_c_compressionLevel]: LEVEL },
  });
  // A write calls back once the chunk has been consumed, but never if the stream is destroyed first.
  let wake = (): void => {};
  zstd.once('close', () => wake());
  const feed = async (): Promise<void> => {
    for await (const chunk of source) {
      if (zstd.destroyed) return;
      await new Promise<void>((resolve) => zstd.write(chunk, (wake = () => resolve())));
    }
    zstd.end();
  };
  const feeding = feed().catch((error: Error) => void zstd.destroy(error));
  try {
    yield* zstd as AsyncIterable<Buffer>;
  } finally {
    zstd.destroy();
    await feeding;
  }
}

/** Passes a stream through a decompressor. It stops reading the source before it returns, and does not close it. */
export async function* through(
  source: AsyncIterable<Uint8Array>,
  transform: Transform,
): AsyncGenerator<Buffer, void> {
  const piping = pipeline(Readable.from(source, { objectMode: false }), transform).catch(() => undefined);
  try {
    yield* transform as AsyncIterable<Buffer>;
  } finally {
    transform.destroy();
    await piping;
  }
}

const FRAME_MAGIC = 0xfd2fb528;
const isSkippable = (magic: number): boolean => magic >>> 4 === 0x184d2a5;

export const isZstd = (head: Buffer): boolean =>
  head.length >= 4 && (head.readUInt32LE() === FRAME_MAGIC || isSkippable(head.readUInt32LE()));

/** Decompresses all frames. Node stops after the first, and does not notice a truncated one. */
export async function* decompressStream(source: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void> {
  const reader = new ByteReader(source);
  const options = { chunkSize: CHUNK_BYTES, params: { [constants.ZSTD_d_windowLogMax]: 31 } };
  for (let head = await reader.peek(8); head.length > 0; head = await reader.peek(8)) {
    if (head.length < 8 || !isZstd(head)) throw new Error('it has data that is not a zstd frame');
    if (isSkippable(head.readUInt32LE())) for await (const _ of reader.take(8 + head.readUInt32LE(4)));
    else yield* through(readFrame(reader, head.readUInt8(4)), createZstdDecompress(options));
  }
}

/** @param descriptor the byte after the magic number */
async function* readFrame(reader: ByteReader, descriptor: number): AsyncGenerator<Buffer, void> {
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const sizeBytes = [Number(isSingleSegment), 2, 4, 8][descriptor >> 6] ?? 0;
  const dictionaryBytes = [0, 1, 2, 4][descriptor & 3] ?? 0;
  yield* reader.take(5 + Number(!isSingleSegment) + dictionaryBytes + sizeBytes);
  for (let isLast = false; !isLast;) {
    const header = Buffer.concat([await reader.peek(3)], 3).readUIntLE(0, 3);
    isLast = (header & 1) !== 0;
    const isRepeatedByte = ((header >> 1) & 3) === 1;
    const checksumBytes = isLast && (descriptor & 4) !== 0 ? 4 : 0;
    yield* reader.take(3 + (isRepeatedByte ? 1 : header >> 3) + checksumBytes);
  }
}
