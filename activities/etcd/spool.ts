/** A file between a fast producer and a slow consumer. */
import { EventEmitter, once } from 'node:events';
import { open, type FileHandle } from 'node:fs/promises';

const BLOCK_BYTES = 1024 * 1024;

/**
 * Writes `source` to a new file as fast as it comes, and yields the file's content as fast as the caller takes it. Like
 * the source's chunks, each one is valid only until the next is requested. A caller that stops early stops the source.
 */
export async function* throughFile(
  source: AsyncIterable<Buffer>,
  path: string,
): AsyncGenerator<Buffer, void> {
  const file = await open(path, 'wx+', 0o600);
  const progress = new EventEmitter();
  const state = { written: 0, hasEnded: false, isWanted: true };
  const writing = writeBlocks(source, file, (bytes) => {
    state.written += bytes;
    progress.emit('change');
    return state.isWanted;
  }).finally(() => {
    state.hasEnded = true;
    progress.emit('change');
  });
  const settled = writing.catch(() => undefined);
  try {
    const block = Buffer.allocUnsafe(BLOCK_BYTES);
    for (let position = 0; ;) {
      while (position === state.written && !state.hasEnded) await once(progress, 'change');
      // If the source has failed, the rest of the file is of no use.
      if (state.hasEnded) await writing;
      if (position === state.written) return;
      const { bytesRead } = await file.read(
        block,
        0,
        Math.min(BLOCK_BYTES, state.written - position),
        position,
      );
      position += bytesRead;
      yield block.subarray(0, bytesRead);
    }
  } finally {
    state.isWanted = false;
    await settled;
    await file.close();
  }
}

/** @param onWritten returns false to stop */
async function writeBlocks(
  source: AsyncIterable<Buffer>,
  file: FileHandle,
  onWritten: (bytes: number) => boolean,
): Promise<void> {
  const block = Buffer.allocUnsafe(BLOCK_BYTES);
  let filled = 0;
  for await (const chunk of source)
    for (let from = 0; from < chunk.length;) {
      const copied = chunk.copy(block, filled, from);
      from += copied;
      filled += copied;
      if (filled < BLOCK_BYTES) continue;
      await file.writeFile(block);
      filled = 0;
      if (!onWritten(BLOCK_BYTES)) return;
    }
  await file.writeFile(block.subarray(0, filled));
  onWritten(filled);
}
