/** Compresses and decompresses streams with Zstandard (RFC 8878). */
import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createZstdCompress, createZstdDecompress } from 'node:zlib';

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

/** Decompresses all frames. Like gzip's, the decompressor stops without an error at other data that follows a frame. */
export const decompressStream = (source: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer, void> =>
  through(
    source,
    createZstdDecompress({ chunkSize: CHUNK_BYTES, params: { [constants.ZSTD_d_windowLogMax]: 31 } }),
  );
