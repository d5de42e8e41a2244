/**
 * Encrypts Temporal payloads with AES-256-GCM.
 *
 * An encrypted payload has the metadata `encoding` and `encryption-key-id`. Its data is a random salt, the ciphertext of
 * the whole original payload, and the authentication tag. The AES key and nonce are derived from the salt with HKDF, so
 * GCM's limit on the number of messages per key does not apply to the configured key.
 */
import type { Payload, PayloadCodec } from '@temporalio/common';
import protos from '@temporalio/proto';
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { ENCRYPTED_ENCODING, KEY_ID_PATTERN } from '../../domain/payload-encryption.ts';
import { ClientError } from '../errors.ts';

const { Payload: PayloadMessage } = protos.temporal.api.common.v1;

const CIPHER = 'aes-256-gcm';
const KEY_ID = 'encryption-key-id';
const SALT_BYTES = 24;
const TAG_BYTES = 16;
const KEY_BYTES = 32;
const NONCE_BYTES = 12;

/** A payload that this process cannot decrypt. */
export class UnreadablePayload extends ClientError {
  constructor(reason: string) {
    super('usage', `Cannot decrypt a Temporal payload: ${reason}`);
  }
}

const metadataText = ({ metadata }: Payload, name: string): string =>
  Buffer.from(metadata?.[name] ?? []).toString();

/** False for the payload of another codec that uses the same encoding name: no key of a context could decrypt it. */
export const isEncrypted = (payload: Payload): boolean =>
  metadataText(payload, 'encoding') === ENCRYPTED_ENCODING &&
  KEY_ID_PATTERN.test(metadataText(payload, KEY_ID));

/** A codec without keys is valid: it changes nothing, and explains an encrypted payload that it meets. */
export class EncryptionCodec implements PayloadCodec {
  readonly #keys: ReadonlyMap<string, Buffer>;
  readonly #contextName: string;
  /** The id of the key that encrypts; `undefined` if this codec only decrypts. */
  readonly encryptWith: string | undefined;

  /** @param keys the keys by id */
  constructor(contextName: string, keys: ReadonlyMap<string, Buffer> = new Map(), encryptWith?: string) {
    this.#contextName = contextName;
    this.#keys = keys;
    this.encryptWith = encryptWith;
  }

  get keyIds(): string[] {
    return [...this.#keys.keys()];
  }

  async encode(payloads: Payload[]): Promise<Payload[]> {
    const id = this.encryptWith;
    return id === undefined ? payloads : payloads.map((payload) => this.#encrypt(payload, id));
  }

  /** @throws {UnreadablePayload} if a payload's key is missing, or the payload is damaged */
  async decode(payloads: Payload[]): Promise<Payload[]> {
    return payloads.map((payload) => (isEncrypted(payload) ? this.#decrypt(payload) : payload));
  }

  #encrypt(payload: Payload, id: string): Payload {
    const salt = randomBytes(SALT_BYTES);
    const cipher = createCipheriv(CIPHER, ...deriveKeyAndNonce(this.#key(id), salt));
    const plain = PayloadMessage.encode(payload).finish();
    return {
      metadata: { encoding: Buffer.from(ENCRYPTED_ENCODING), [KEY_ID]: Buffer.from(id) },
      data: Buffer.concat([salt, cipher.update(plain), cipher.final(), cipher.getAuthTag()]),
    };
  }

  #decrypt(payload: Payload): Payload {
    const id = metadataText(payload, KEY_ID);
    const key = this.#key(id);
    const data = Buffer.from(payload.data ?? []);
    try {
      const derived = deriveKeyAndNonce(key, data.subarray(0, SALT_BYTES));
      const decipher = createDecipheriv(CIPHER, ...derived, { authTagLength: TAG_BYTES });
      decipher.setAuthTag(data.subarray(-TAG_BYTES));
      const plain = decipher.update(data.subarray(SALT_BYTES, -TAG_BYTES));
      return PayloadMessage.decode(Buffer.concat([plain, decipher.final()]));
    } catch {
      throw new UnreadablePayload(`it was damaged or changed after "${id}" encrypted it`);
    }
  }

  #key(id: string): Buffer {
    const key = this.#keys.get(id);
    if (key !== undefined) return key;
    throw new UnreadablePayload(
      `its key "${id}" is not in "payloadEncryption.keys" of context "${this.#contextName}"`,
    );
  }
}

function deriveKeyAndNonce(key: Buffer, salt: Buffer): [key: Buffer, nonce: Buffer] {
  const bytes = Buffer.from(hkdfSync('sha256', key, salt, 'zonewright payload', KEY_BYTES + NONCE_BYTES));
  return [bytes.subarray(0, KEY_BYTES), bytes.subarray(KEY_BYTES)];
}
