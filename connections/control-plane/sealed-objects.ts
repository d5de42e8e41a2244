/** Objects in the bucket that are compressed, and encrypted with a key of their own. KMS protects that key. */
import { createReadStream, createWriteStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip, gunzipSync, gzipSync } from 'node:zlib';
import { DecryptCommand, GenerateDataKeyCommand } from '@aws-sdk/client-kms';
import { NoSuchKey, PutObjectCommand } from '@aws-sdk/client-s3';
import type { z } from 'zod';
import type { AwsClients } from '../aws.ts';
import { decryptIfEncrypted, encryptStream } from '../backups/age.ts';
import { snapshotKeyOf, type SnapshotKey } from '../backups/snapshot-keys.ts';
import { CONTROL_PLANE_KMS_PURPOSE } from '../../domain/control-plane/installation.ts';
import {
  FORMAT_METADATA,
  parseStoredJsonText,
  refuseNewerObjectFormat,
  type ObjectMetadata,
} from '../../domain/store/formats.ts';
import { SECRETS_KMS_KEY_ALIAS } from '../../domain/store/keys.ts';
import { downloadObject, uploadFile } from '../s3-transfers.ts';

export interface Bucket {
  readonly aws: Pick<AwsClients, 's3' | 'kms'>;
  readonly bucket: string;
}

const KEY_METADATA = 'data-key';
const encryptionContext = (object: string): Record<string, string> => ({
  purpose: CONTROL_PLANE_KMS_PURPOSE,
  object,
});

async function newKey(
  { aws }: Bucket,
  object: string,
): Promise<{ key: SnapshotKey; Metadata: ObjectMetadata }> {
  const { Plaintext = [], CiphertextBlob = [] } = await aws.kms.send(
    new GenerateDataKeyCommand({
      KeyId: SECRETS_KMS_KEY_ALIAS,
      KeySpec: 'AES_256',
      EncryptionContext: encryptionContext(object),
    }),
  );
  return {
    key: snapshotKeyOf(Buffer.from(Plaintext)),
    Metadata: { ...FORMAT_METADATA, [KEY_METADATA]: Buffer.from(CiphertextBlob).toString('base64') },
  };
}

/** Returns the compressed content, or undefined if the object does not exist. */
async function decrypt({ aws, bucket }: Bucket, Key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
  const object = await downloadObject(aws.s3, { Bucket: bucket, Key }).catch((error: unknown) => {
    if (error instanceof NoSuchKey) return undefined;
    throw error;
  });
  if (object === undefined) return undefined;
  const body = object.Body;
  try {
    refuseNewerObjectFormat(object.Metadata, bucket, Key);
    const CiphertextBlob = Buffer.from(object.Metadata?.[KEY_METADATA] ?? '', 'base64');
    const { Plaintext = [] } = await aws.kms.send(
      new DecryptCommand({ CiphertextBlob, EncryptionContext: encryptionContext(Key) }),
    );
    return decryptIfEncrypted(body, [snapshotKeyOf(Buffer.from(Plaintext))]);
  } catch (error) {
    body.destroy();
    throw error;
  }
}

export async function writeSealedDocument(store: Bucket, Key: string, document: object): Promise<void> {
  const { key, Metadata } = await newKey(store, Key);
  const Body = await buffer(encryptStream(Readable.from([gzipSync(JSON.stringify(document))]), key));
  await store.aws.s3.send(new PutObjectCommand({ Bucket: store.bucket, Key, Body, Metadata }));
}

export async function readSealedDocument<S extends z.ZodType>(
  store: Bucket,
  key: string,
  schema: S,
): Promise<z.output<S> | undefined> {
  const content = await decrypt(store, key);
  if (content === undefined) return undefined;
  return parseStoredJsonText(
    schema,
    gunzipSync(await buffer(content)).toString(),
    `"${store.bucket}/${key}"`,
  );
}

export async function uploadSealedFile(store: Bucket, Key: string, file: string): Promise<void> {
  const { key, Metadata } = await newKey(store, Key);
  // S3 needs the length in advance.
  const sealed = `${file}.sealed`;
  try {
    await pipeline(
      createReadStream(file),
      createGzip({ level: 1 }),
      (source) => encryptStream(source, key),
      createWriteStream(sealed),
    );
    await uploadFile(store.aws.s3, { Bucket: store.bucket, Key, Metadata, file: sealed });
  } finally {
    await rm(sealed, { force: true });
  }
}

/** Returns false if the object does not exist. After a failure, the file can be incomplete. */
export async function downloadSealedFile(store: Bucket, key: string, file: string): Promise<boolean> {
  const content = await decrypt(store, key);
  if (content === undefined) return false;
  await pipeline(content, createGunzip(), createWriteStream(file, { mode: 0o600, flush: true }));
  return true;
}
