/** The key file for encrypted snapshots. Its first key encrypts, and every key decrypts. */
import { createPrivateKey, createPublicKey, hash, type KeyObject } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { ZonewrightError } from '../../domain/errors.ts';

/** An X25519 key pair. */
export interface SnapshotKey {
  /** A fingerprint. The public key itself is never stored, because it would be enough to forge a snapshot. */
  readonly id: string;
  readonly privateKey: KeyObject;
  readonly publicKey: Buffer;
}

const KEY_BYTES = 32;
const MAX_FILE_BYTES = 64 * 1024;
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');

export function snapshotKeyOf(secret: Buffer): SnapshotKey {
  const privateKey = createPrivateKey({
    key: Buffer.concat([PKCS8_PREFIX, secret]),
    format: 'der',
    type: 'pkcs8',
  });
  const publicKey = createPublicKey(privateKey).export({ format: 'der', type: 'spki' }).subarray(-KEY_BYTES);
  return { id: hash('sha256', publicKey).slice(0, 16), privateKey, publicKey };
}

/**
 * Reads one key per line: an age identity, or 32 bytes in base64 or hexadecimal.
 *
 * @throws {ZonewrightError} `InvalidInput`, which never quotes the file's content
 */
export async function readSnapshotKeys(file: string): Promise<readonly [SnapshotKey, ...SnapshotKey[]]> {
  const refuse = (why: string): never => {
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot use the key file "${file}": ${why}; expected the output of "age-keygen" or "openssl rand -base64 32"`,
    );
  };
  const content = await buffer(createReadStream(file, { end: MAX_FILE_BYTES })).catch((error: Error) =>
    refuse(error.message),
  );
  const lines = content
    .toString()
    .split('\n')
    .map((line) => line.trim());
  const [first, ...others] = lines.flatMap((line, at) =>
    line === '' || line.startsWith('#')
      ? []
      : snapshotKeyOf(decodeKey(line) ?? refuse(`line ${at + 1} is not a key`)),
  );
  return [first ?? refuse('it has no key'), ...others];
}

function decodeKey(line: string): Buffer | undefined {
  if (/^[0-9a-f]{64}$/i.test(line)) return Buffer.from(line, 'hex');
  if (/^[A-Za-z0-9+/]{43}=$/.test(line)) return Buffer.from(line, 'base64');
  return decodeAgeIdentity(line);
}

const BECH32_ALPHABET = 'QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L';
const BECH32_GENERATOR = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];

/** Decodes Bech32 (BIP 173), and verifies its checksum. */
function decodeAgeIdentity(line: string): Buffer | undefined {
  const data = new RegExp(`^AGE-SECRET-KEY-1([${BECH32_ALPHABET}]{58})$`).exec(line)?.[1];
  if (data === undefined) return undefined;
  const words = Array.from(data, (letter) => BECH32_ALPHABET.indexOf(letter));
  const prefix = Buffer.from('age-secret-key-');
  let sum = 1;
  for (const word of [...prefix.map((byte) => byte >> 5), 0, ...prefix.map((byte) => byte & 31), ...words]) {
    const top = sum >> 25;
    sum = ((sum & 0x1ffffff) << 5) ^ word;
    for (const [bit, term] of BECH32_GENERATOR.entries()) if ((top >> bit) & 1) sum ^= term;
  }
  if (sum !== 1) return undefined;
  const bits = words.map((word) => word.toString(2).padStart(5, '0')).join('');
  return Buffer.from(
    Array.from({ length: KEY_BYTES }, (_, at) => parseInt(bits.slice(8 * at, 8 * at + 8), 2)),
  );
}
