/** Tries a key of an encryption configuration on a value from etcd. The formats are those of `k8s.io/apiserver/pkg/storage/value/encrypt`. */
import { createDecipheriv, randomUUID } from 'node:crypto';
import { Client, credentials } from '@grpc/grpc-js';
import { encodeMessage, Message } from '../../agents/protobuf.ts';

/** Decrypts at least the first bytes. The data begins with the IV or the nonce. */
const DECRYPT = {
  aescbc: (key: Buffer, data: Buffer): Buffer =>
    createDecipheriv(`aes-${8 * key.length}-cbc`, key, data.subarray(0, 16))
      .setAutoPadding(false)
      .update(data.subarray(16, 32)),
  aesgcm: (key: Buffer, data: Buffer): Buffer =>
    createDecipheriv(`aes-${8 * key.length}-gcm`, key, data.subarray(0, 12)).update(data.subarray(12, 28)),
  secretbox(key: Buffer, data: Buffer): Uint8Array {
    // The nonce is followed by an authenticator, whose key is the first 32 bytes of the stream.
    const stream = firstBlockOfXSalsa20(key, data.subarray(0, 24));
    return data.subarray(40, 56).map((byte, at) => byte ^ stream.readUInt8(32 + at));
  },
};

/** How an object begins in protobuf, JSON and CBOR. */
const OBJECT_STARTS = ['k8s\0', '{"', '\xd9\xd9\xf7'];

/** @param data the value without its prefix */
export function keyDecrypts(provider: keyof typeof DECRYPT, key: Buffer, data: Buffer): boolean {
  if (data.length < 32) return false;
  const text = Buffer.from(DECRYPT[provider](key, data)).toString('latin1');
  return OBJECT_STARTS.some((start) => text.startsWith(start));
}

const wordsOf = (bytes: Buffer): number[] =>
  Array.from({ length: bytes.length / 4 }, (_, at) => bytes.readInt32LE(4 * at));

/** Node has no Salsa20. See https://cr.yp.to/snuffle/xsalsa-20110204.pdf. */
function firstBlockOfXSalsa20(key: Buffer, nonce: Buffer): Buffer {
  const mixed = salsaRounds(salsaState(wordsOf(key), wordsOf(nonce.subarray(0, 16))));
  const subkey = [0, 5, 10, 15, 6, 7, 8, 9].map((at) => mixed[at]!);
  const state = salsaState(subkey, [...wordsOf(nonce.subarray(16)), 0, 0]);
  const block = Buffer.alloc(64);
  for (const [at, word] of salsaRounds(state).entries()) block.writeInt32LE((word + state[at]!) | 0, 4 * at);
  return block;
}

function salsaState(key: readonly number[], input: readonly number[]): number[] {
  const [a = 0, b = 0, c = 0, d = 0] = wordsOf(Buffer.from('expand 32-byte k'));
  return [a, ...key.slice(0, 4), b, ...input, c, ...key.slice(4), d];
}

/** The four columns, and then the four rows. */
const QUARTER_ROUNDS = [
  [0, 4, 8, 12],
  [5, 9, 13, 1],
  [10, 14, 2, 6],
  [15, 3, 7, 11],
  [0, 1, 2, 3],
  [5, 6, 7, 4],
  [10, 11, 8, 9],
  [15, 12, 13, 14],
] as const;

function salsaRounds(state: readonly number[]): number[] {
  const words = [...state];
  const mix = (target: number, a: number, b: number, bits: number): void => {
    const sum = words[a]! + words[b]!;
    words[target]! ^= (sum << bits) | (sum >>> (32 - bits));
  };
  for (let round = 0; round < 20; round += 2)
    for (const [a, b, c, d] of QUARTER_ROUNDS) {
      mix(b, a, d, 7);
      mix(c, b, a, 9);
      mix(d, c, b, 13);
      mix(a, d, c, 18);
    }
  return words;
}

const KMS_TIMEOUT_MS = 10_000;
const asIs = (bytes: Buffer): Buffer => bytes;

/**
 * Asks a KMS v2 plugin for the data key of a value. The field numbers are those of `EncryptedObject` and `DecryptRequest`.
 *
 * @param data the value without its prefix
 * @throws the plugin's error
 */
export async function assertKmsPluginDecrypts(socket: string, data: Buffer): Promise<void> {
  const object = new Message(data);
  const request = encodeMessage(
    [1, object.buffers(3)[0] ?? ''],
    [2, randomUUID()],
    [3, object.text(2)],
    ...object.buffers(4).map((annotation) => [4, annotation] as const),
  );
  const plugin = new Client(`unix://${socket}`, credentials.createInsecure());
  const options = { deadline: Date.now() + KMS_TIMEOUT_MS };
  await new Promise<void>((resolve, reject) => {
    plugin.makeUnaryRequest('/v2.KeyManagementService/Decrypt', asIs, asIs, request, options, (error) =>
      error ? reject(error) : resolve(),
    );
  }).finally(() => plugin.close());
}
