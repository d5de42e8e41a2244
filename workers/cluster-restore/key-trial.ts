/** Tries a key of an encryption configuration on a value from etcd. The formats are those of `k8s.io/apiserver/pkg/storage/value/encrypt`. */
import { createDecipheriv, randomUUID } from 'node:crypto';
import { Client, credentials } from '@grpc/grpc-js';
import { xsalsa20 } from '@noble/ciphers/salsa.js';
import { encodeMessage, Message } from '../../agents/protobuf.ts';

/** Decrypts at least the first bytes. The data begins with the IV or the nonce. */
const DECRYPT = {
  aescbc: (key: Buffer, data: Buffer): Buffer =>
    createDecipheriv(`aes-${8 * key.length}-cbc`, key, data.subarray(0, 16))
      .setAutoPadding(false)
      .update(data.subarray(16, 32)),
  aesgcm: (key: Buffer, data: Buffer): Buffer =>
    createDecipheriv(`aes-${8 * key.length}-gcm`, key, data.subarray(0, 12)).update(data.subarray(12, 28)),
  // The nonce is followed by an authenticator of 16 bytes, whose key is the first 32 bytes of the stream.
  secretbox: (key: Buffer, data: Buffer): Uint8Array =>
    xsalsa20(key, data.subarray(0, 24), data.subarray(8, 56)).subarray(32),
};

/** How an object begins in protobuf, JSON and CBOR. */
const OBJECT_STARTS = ['k8s\0', '{"', '\xd9\xd9\xf7'];

/** @param data the value without its prefix */
export function keyDecrypts(provider: keyof typeof DECRYPT, key: Buffer, data: Buffer): boolean {
  try {
    const text = Buffer.from(DECRYPT[provider](key, data)).toString('latin1');
    return OBJECT_STARTS.some((start) => text.startsWith(start));
  } catch {
    // The key has a wrong length, or the value is too short.
    return false;
  }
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
