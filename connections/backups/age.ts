/**
 * Streams in the age v1 format (age-encryption.org/v1) with X25519 keys, so that `age -d` can also decrypt a backup.
 * It uses Node's native ciphers, because a snapshot can have gigabytes.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  randomBytes,
  timingSafeEqual,
} from 'node:crypto';
import { snapshotKeyOf, type SnapshotKey } from './snapshot-keys.ts';

const FORMAT_PREFIX = 'age-encryption.org/';
const VERSION_LINE = `${FORMAT_PREFIX}v1\n`;
/** A header up to its MAC. Each stanza is a line of arguments, and a body whose last line is shorter than 64 characters. */
const HEADER = /^(.*\n(?:->(?: [!-~]+)+\n(?:[A-Za-z0-9+/]{64}\n)*[A-Za-z0-9+/]{0,63}\n)+---) (.{43})\n/;
const CIPHER = 'chacha20-poly1305';
const CHUNK_BYTES = 64 * 1024;
const TAG_BYTES = 16;
const FILE_KEY_BYTES = 16;
const SALT_BYTES = 16;
const MAX_HEADER_BYTES = 16 * 1024;
const ZERO_NONCE = Buffer.alloc(12);

/** The stream is truncated or was changed. */
export class DecryptionFailed extends Error {}
/** No key opens the header: the key is wrong, or the header was changed. */
export class NoMatchingKey extends DecryptionFailed {}

/** Encrypts a stream in constant memory. The source may reuse its buffers. */
export async function* encryptStream(
  source: AsyncIterable<Uint8Array>,
  key: SnapshotKey,
): AsyncGenerator<Buffer, void> {
  const fileKey = randomBytes(FILE_KEY_BYTES);
  const salt = randomBytes(SALT_BYTES);
  yield Buffer.concat([Buffer.from(headerFor(fileKey, key)), salt]);
  const payloadKey = derive(fileKey, salt, 'payload');
  for await (const { data, nonce } of chunksOf(source, CHUNK_BYTES)) yield* seal(payloadKey, nonce, data);
}

/**
 * Decrypts a stream in constant memory, and passes the stream through unchanged if it is not in the age format.
 *
 * @throws {DecryptionFailed} possibly after some chunks, which the caller must then discard
 */
export async function* decryptIfEncrypted(
  source: AsyncIterable<Uint8Array>,
  keys: readonly SnapshotKey[],
): AsyncGenerator<Uint8Array, void> {
  const iterator = source[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < MAX_HEADER_BYTES) {
    const next = await iterator.next();
    if (next.done) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* from(offset: number): AsyncGenerator<Uint8Array, void> {
    yield head.subarray(offset);
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  const text = head.toString('latin1', 0, MAX_HEADER_BYTES - SALT_BYTES);
  if (!text.startsWith(FORMAT_PREFIX)) return yield* from(0);
  if (!text.startsWith(VERSION_LINE))
    throw new DecryptionFailed(
      `it begins with ${JSON.stringify(text.slice(0, VERSION_LINE.length))}, but only version 1 of the age format is supported`,
    );
  const { fileKey, length } = openHeader(text, keys);
  const payloadKey = derive(fileKey, head.subarray(length, length + SALT_BYTES), 'payload');
  for await (const { data, nonce } of chunksOf(from(length + SALT_BYTES), CHUNK_BYTES + TAG_BYTES)) {
    const plain = open(payloadKey, nonce, data);
    // Only an empty file has an empty chunk.
    if (plain === undefined || (plain.length === 0 && nonce.readUIntBE(5, 6) > 0))
      throw new DecryptionFailed('the encrypted data is truncated or was changed');
    yield plain;
  }
}

function headerFor(fileKey: Buffer, { publicKey }: SnapshotKey): string {
  const ephemeral = snapshotKeyOf(randomBytes(32));
  const wrapKey = wrapKeyOf(sharedSecret(ephemeral, publicKey), ephemeral.publicKey, publicKey);
  const wrapped = Buffer.concat(seal(wrapKey, ZERO_NONCE, fileKey));
  const signed = `${VERSION_LINE}-> X25519 ${base64(ephemeral.publicKey)}\n${base64(wrapped)}\n---`;
  return `${signed} ${headerMac(fileKey, signed)}\n`;
}

function openHeader(text: string, keys: readonly SnapshotKey[]): { fileKey: Buffer; length: number } {
  const [header, signed = '', mac = ''] = HEADER.exec(text) ?? [];
  if (header === undefined) throw damagedHeader();
  const fileKey = x25519Stanzas(signed)
    .flatMap(({ share, wrapped }) => keys.map((key) => unwrap(key, share, wrapped)))
    .find((one) => one !== undefined);
  if (fileKey === undefined) throw new NoMatchingKey('no key decrypts it');
  if (!timingSafeEqual(Buffer.from(headerMac(fileKey, signed)), Buffer.from(mac, 'latin1')))
    throw damagedHeader();
  return { fileKey, length: header.length };
}

/** Skips the stanzas for other kinds of key. */
function x25519Stanzas(signed: string): { share: Buffer; wrapped: Buffer }[] {
  return [...signed.matchAll(/^-> (.+)\n([^-]*)/gm)].flatMap(([, line = '', body = '']) => {
    const [type, ...args] = line.split(' ');
    const wrapped = fromBase64(body.replaceAll('\n', ''));
    if (type !== 'X25519') return [];
    const share = fromBase64(args.join(' '));
    if (share.length !== 32 || wrapped.length !== FILE_KEY_BYTES + TAG_BYTES) throw damagedHeader();
    return [{ share, wrapped }];
  });
}

/** Node's decoder ignores stray characters and bits, which age forbids. */
function fromBase64(text: string): Buffer {
  const bytes = Buffer.from(text, 'base64');
  if (base64(bytes) !== text) throw damagedHeader();
  return bytes;
}

const damagedHeader = (): Error => new DecryptionFailed('the encryption header is truncated or was changed');

function unwrap(key: SnapshotKey, share: Buffer, wrapped: Buffer): Buffer | undefined {
  try {
    return open(wrapKeyOf(sharedSecret(key, share), share, key.publicKey), ZERO_NONCE, wrapped);
  } catch {
    // OpenSSL rejects a share that is malformed or of low order.
    return undefined;
  }
}

function sharedSecret({ privateKey }: SnapshotKey, peer: Buffer): Buffer {
  const key = { kty: 'OKP', crv: 'X25519', x: peer.toString('base64url') };
  return diffieHellman({ privateKey, publicKey: createPublicKey({ key, format: 'jwk' }) });
}

const base64 = (bytes: Buffer): string => bytes.toString('base64').replace(/=+$/, '');
const derive = (secret: Buffer, salt: Buffer | string, label: string): Buffer =>
  Buffer.from(hkdfSync('sha256', secret, salt, label, 32));
const wrapKeyOf = (secret: Buffer, share: Buffer, recipient: Buffer): Buffer =>
  derive(secret, Buffer.concat([share, recipient]), 'age-encryption.org/v1/X25519');
const headerMac = (fileKey: Buffer, signed: string): string =>
  base64(
    createHmac('sha256', derive(fileKey, '', 'header'))
      .update(signed, 'latin1')
      .digest(),
  );

function seal(key: Buffer, nonce: Buffer, plain: Buffer): Buffer[] {
  const cipher = createCipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
  const data = cipher.update(plain);
  cipher.final();
  return [data, cipher.getAuthTag()];
}

/** Returns `undefined` if authentication fails. */
function open(key: Buffer, nonce: Buffer, sealed: Buffer): Buffer | undefined {
  const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
  const plain = decipher.update(sealed.subarray(0, -TAG_BYTES));
  try {
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES)).final();
    return plain;
  } catch {
    return undefined;
  }
}

/** Splits a stream into chunks, reusing one buffer. The nonce numbers them and marks the last, which reveals truncation. */
async function* chunksOf(
  source: AsyncIterable<Uint8Array>,
  size: number,
): AsyncGenerator<{ data: Buffer; nonce: Buffer }, void> {
  const data = Buffer.allocUnsafe(size);
  const nonce = Buffer.alloc(12);
  let filled = 0;
  let count = 0;
  for await (const piece of source) {
    for (let from = 0; from < piece.length;) {
      if (filled === size) {
        yield { data, nonce };
        nonce.writeUIntBE(++count, 5, 6);
        filled = 0;
      }
      const part = piece.subarray(from, from + size - filled);
      data.set(part, filled);
      from += part.length;
      filled += part.length;
    }
  }
  nonce[11] = 1;
  yield { data: data.subarray(0, filled), nonce };
}
