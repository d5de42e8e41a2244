import { PutObjectCommand } from '@aws-sdk/client-s3';
import { createCipheriv, randomBytes, createDecipheriv } from 'node:crypto';
import { z } from 'zod';
import type { AwsClients } from '../../connections/aws.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { resourceSecretsKey } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { encryptWithKms } from './store.ts';

/**
 * Encrypts and uploads the secret objects among a zone's initial Kubernetes resources, for the PKI worker to decrypt.
 * They are stored as one S3 object, so that a zone never gets a mix of objects from two separate plans.
 */
export async function uploadResourceSecrets(
  aws: Pick<AwsClients, 's3' | 'kms'>,
  bucket: string,
  zone: string,
  rendered: readonly { readonly digest: string; readonly secrets?: string | undefined }[],
): Promise<void> {
  const entries = rendered.flatMap(({ digest, secrets }) =>
    secrets === undefined ? [] : [[digest, secrets]],
  );
  if (entries.length === 0) return;
  await uploadSealed(aws, bucket, resourceSecretsKey(zone), JSON.stringify(Object.fromEntries(entries)));
}

/** Writes a text to the zone store, encrypted so that only the PKI worker can read it. */
export async function uploadSealed(
  aws: Pick<AwsClients, 's3' | 'kms'>,
  bucket: string,
  Key: string,
  text: string,
): Promise<void> {
  const Body = await sealText(aws, text, `${bucket}/${Key}`);
  await aws.s3.send(new PutObjectCommand({ Bucket: bucket, Key, Body, Metadata: FORMAT_METADATA }));
}

/** Encrypts a text with a new data key. @param place the `<bucket>/<key>` of the result, without which it does not open */
export async function sealText(aws: Pick<AwsClients, 'kms'>, text: string, place: string): Promise<string> {
  const key = randomBytes(32);
  const nonce = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(Buffer.from(place));
  const ciphertext = Buffer.concat([cipher.update(text, 'utf8'), cipher.final()]);
  return JSON.stringify({
    algorithm: 'AES-256-GCM',
    dataKey: await encryptWithKms(aws, key, place).finally(() => key.fill(0)),
    nonce: nonce.toString('base64'),
    authTag: cipher.getAuthTag().toString('base64'),
    ciphertext: ciphertext.toString('base64'),
  });
}

const sealedTextSchema = z.object({
  dataKey: z.base64(),
  nonce: z.base64(),
  authTag: z.base64(),
  ciphertext: z.base64(),
});

/**
 * Reverses `sealText`. Returns `undefined` if the document is damaged, or was sealed for another place.
 *
 * @param decrypt has KMS decrypt the data key
 */
export async function openSealedText(
  document: string,
  place: string,
  decrypt: (dataKey: string) => Promise<Uint8Array>,
): Promise<string | undefined> {
  const parts = unlessDamaged(() => sealedTextSchema.parse(JSON.parse(document)));
  if (parts === undefined) return undefined;
  const key = await decrypt(parts.dataKey);
  const text = unlessDamaged(() => {
    const decipher = createDecipheriv('aes-256-gcm', key, Buffer.from(parts.nonce, 'base64'));
    decipher.setAAD(Buffer.from(place)).setAuthTag(Buffer.from(parts.authTag, 'base64'));
    return Buffer.concat([decipher.update(parts.ciphertext, 'base64'), decipher.final()]).toString('utf8');
  });
  key.fill(0);
  return text;
}

function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
