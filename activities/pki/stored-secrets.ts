import { parseStoredJsonText } from '../../domain/store/formats.ts';
import {
  secretKey,
  secretEncryptionContext,
  storedSecretSchema,
} from '../../domain/services/state/secret-versions.ts';
import type { Secret, SecretValues } from '../../domain/services/spec/secrets.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readObject } from '../cloud/store/objects.ts';
import { decryptWithKms } from '../cloud/store/sealing.ts';

/** Reads and decrypts a secret that a user has set. Returns the latest version unless one is specified. */
export async function readStoredSecret(
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  bucket: string,
  { name, version: wanted }: Pick<Secret, 'name' | 'version'>,
  signal: AbortSignal,
): Promise<SecretValues[number] | undefined> {
  const object = { bucket, key: secretKey(name) };
  const found = await readObject(s3, object, signal);
  const stored = found && parseStoredJsonText(storedSecretSchema, found.text, `secret "${object.key}"`);
  const value = stored?.values.findLast(({ version }) => wanted === undefined || version === wanted);
  if (value === undefined) return undefined;
  const plaintext = await decryptWithKms(kms, value.sealed, secretEncryptionContext(bucket, name), signal);
  return { name, version: value.version, value: plaintext.toString('utf8') };
}
