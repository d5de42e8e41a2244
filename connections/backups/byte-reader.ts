/** Reads a stream by counts of bytes, and can look ahead. It never closes its source, which must not reuse buffers. */
export class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #pending: Buffer = Buffer.alloc(0);
  #failure: Error | undefined;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Returns the next `bytes` without consuming them, or fewer if the stream ends. */
  async peek(bytes: number): Promise<Buffer> {
    while (this.#pending.length < bytes) {
      const { done, value } = await this.#source
        .next()
        .catch((error: Error) => Promise.reject((this.#failure = error)));
      // A generator that has thrown looks to later reads as if it had ended.
      if (done && this.#failure) throw this.#failure;
      if (done) break;
      const chunk = Buffer.from(value.buffer, value.byteOffset, value.length);
      this.#pending = this.#pending.length === 0 ? chunk : Buffer.concat([this.#pending, chunk]);
    }
    return this.#pending.subarray(0, bytes);
  }

  /** Yields the next `bytes` (default: all). @throws {Error} if the stream has fewer */
  async *take(bytes: number = Infinity): AsyncGenerator<Buffer, void> {
    for (let left = bytes; left > 0;) {
      if ((await this.peek(1)).length === 0) {
        if (bytes === Infinity) return;
        throw new Error('unexpected end of file');
      }
      const chunk = this.#pending.subarray(0, Math.min(left, this.#pending.length));
      this.#pending = this.#pending.subarray(chunk.length);
      left -= chunk.length;
      yield chunk;
    }
  }
}
