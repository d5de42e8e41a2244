import { PutObjectCommand } from '@aws-sdk/client-s3';
import { randomBytes } from 'node:crypto';
import type { AwsClients } from '../../connections/aws.ts';
import { FORMAT_METADATA } from '../../domain/store/formats.ts';
import { resourceSecretsKey } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { encryptWithKms } from './store.ts';
import {
  kmsEncryptedTextSchema,
  openWithDataKey,
  sealWithDataKey,
} from '../../connections/backups/sealed-text.ts';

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
  return JSON.stringify(sealWithDataKey(key, await encryptWithKms(aws, key, place), text, place));
}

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
  const parts = unlessDamaged(() => kmsEncryptedTextSchema.loose().parse(JSON.parse(document)));
  if (parts === undefined) return undefined;
  const key = await decrypt(parts.dataKey);
  return unlessDamaged(() => openWithDataKey(key, parts, place));
}

function unlessDamaged<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
