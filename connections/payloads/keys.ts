/**
 * Creates and loads payload keys. A process loads all its keys before it talks to Temporal, so a key that is missing or
 * wrong stops the process before it has taken a task, and an outage of KMS does not affect a running process.
 */
import type { KMSClient } from '@aws-sdk/client-kms';
import { createHmac, randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { WorkerRole } from '../../domain/aws/worker-roles.ts';
import {
  PAYLOAD_KEY_ENCRYPTION_CONTEXT as EncryptionContext,
  type PayloadKeySettings,
} from '../../domain/payload-encryption.ts';
import type { ZonewrightContext } from '../contexts.ts';
import { ClientError } from '../errors.ts';
import { EncryptionCodec } from './codec.ts';
import { parseArn } from '../../domain/aws/identifiers.ts';

const KEY_BYTES = 32;

const idOf = (key: Uint8Array): string =>
  `key-${createHmac('sha256', key).update('zonewright payload key id').digest('hex').slice(0, 12)}`;

/**
 * Returns the codec of a context.
 *
 * @param role call KMS with this Temporal worker's IAM role (default: the context's own credentials)
 * @throws {ClientError} if a key cannot be read, or is not the key that its id names
 */
export async function loadPayloadCodec(
  context: ZonewrightContext,
  role?: WorkerRole,
): Promise<EncryptionCodec> {
  const { keys = [], encryptWith } = context.payloadEncryption ?? {};
  const loaded = keys.map(async (key) => [key.id, await loadPayloadKey(context, key, role)] as const);
  return new EncryptionCodec(context.name, new Map(await Promise.all(loaded)), encryptWith);
}

/** Reads one key and checks it against its id. */
export async function loadPayloadKey(
  context: ZonewrightContext,
  settings: PayloadKeySettings,
  role?: WorkerRole,
): Promise<Buffer> {
  const { id, file, kmsKey } = settings;
  const source = file === undefined ? `KMS key "${kmsKey}"` : `file "${file}"`;
  const message = `Cannot load payload key "${id}" of context "${context.name}" from ${source}`;
  const reading = file === undefined ? decryptKey(context, settings, role) : readKeyFile(file);
  const key = await reading.catch((cause: unknown) => {
    const expectation =
      file === undefined
        ? 'an enabled KMS key, and credentials that may call kms:Decrypt on it; "zonewright aws setup" allows that for the Temporal workers'
        : 'a readable copy of the file that "zonewright payload-key --file" wrote';
    throw new ClientError('usage', message, { cause, expectation });
  });
  if (key.length === KEY_BYTES && idOf(key) === id) return key;
  const found = key.length === KEY_BYTES ? `"${idOf(key)}"` : `not ${KEY_BYTES} bytes in base64`;
  throw new ClientError('usage', `${message}: the key there is ${found}`, {
    expectation: `the key that "zonewright payload-key" created as "${id}"`,
  });
}

const readKeyFile = async (file: string): Promise<Buffer> =>
  Buffer.from(await readFile(file, 'utf8'), 'base64');

/** Keys that KMS has decrypted. Servers such as the dashboard connect to Temporal again for each request. */
const decrypted = new Map<string, Buffer>();

async function decryptKey(
  context: ZonewrightContext,
  { kmsKey: KeyId = '', encryptedKey = '' }: PayloadKeySettings,
  role: WorkerRole | undefined,
): Promise<Buffer> {
  const request = `${KeyId} ${encryptedKey}`;
  const known = decrypted.get(request);
  if (known !== undefined) return known;
  const { Plaintext } = await withKms(context, KeyId, role, (kms, { DecryptCommand }) =>
    kms.send(
      new DecryptCommand({ KeyId, CiphertextBlob: Buffer.from(encryptedKey, 'base64'), EncryptionContext }),
    ),
  );
  const key = Buffer.from(Plaintext ?? []);
  decrypted.set(request, key);
  return key;
}

/** Runs `body` with a KMS client in the region of the key's ARN, or in the context's region for an alias or id. */
async function withKms<T>(
  context: ZonewrightContext,
  kmsKey: string,
  role: WorkerRole | undefined,
  body: (kms: KMSClient, sdk: typeof import('@aws-sdk/client-kms')) => Promise<T>,
): Promise<T> {
  const { awsClientConfig, loadKmsSdk } = await import('../aws.ts');
  const sdk = loadKmsSdk();
  const region = parseArn(kmsKey).region ?? context.aws.region;
  const kms = new sdk.KMSClient({ ...awsClientConfig(context, role), region });
  try {
    return await body(kms, sdk);
  } finally {
    kms.destroy();
  }
}

/** Creates a key that is stored only encrypted by a KMS key, given by its id, ARN or alias. */
export async function createKmsPayloadKey(
  context: ZonewrightContext,
  kmsKey: string,
): Promise<PayloadKeySettings> {
  const { Plaintext, CiphertextBlob, KeyId } = await withKms(context, kmsKey, undefined, (kms, sdk) =>
    kms.send(new sdk.GenerateDataKeyCommand({ KeyId: kmsKey, KeySpec: 'AES_256', EncryptionContext })),
  ).catch((cause: unknown) => {
    throw new ClientError('usage', `Cannot create a payload key with KMS key "${kmsKey}"`, {
      cause,
      expectation: 'an enabled symmetric KMS key, and credentials that may call kms:GenerateDataKey on it',
    });
  });
  if (!Plaintext || !CiphertextBlob || !KeyId)
    throw new Error(`KMS returned an incomplete data key for "${kmsKey}"`);
  return { id: idOf(Plaintext), kmsKey: KeyId, encryptedKey: Buffer.from(CiphertextBlob).toString('base64') };
}

/** Creates a key in a new file that only its owner can read. */
export async function createFilePayloadKey(path: string): Promise<PayloadKeySettings> {
  const key = randomBytes(KEY_BYTES);
  await writeFile(path, `${key.toString('base64')}\n`, { flag: 'wx', mode: 0o600 }).catch(
    (cause: unknown) => {
      throw new ClientError('usage', `Cannot create the key file "${path}"`, {
        cause,
        expectation: 'a file that does not exist yet, in a writable folder',
      });
    },
  );
  return { id: idOf(key), file: resolve(path) };
}
