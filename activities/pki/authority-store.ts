import { z } from 'zod';
import { ZonewrightError } from '../../domain/errors.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { validateKeyPair, type KeyPair } from './certificate.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readObject, type S3ObjectLocation, type StoredObject } from '../cloud/store/objects.ts';
import { kmsEncryptedTextSchema, decryptWithKmsDataKey } from '../cloud/store/sealing.ts';

/** Location of a CA in the zone store: `<prefix>/<profile>/certificate.pem`, next to its encrypted key. */
export interface CaLocation {
  readonly bucket: string;
  readonly prefix: string;
  readonly profile: string;
}

export const caObjectNames = ({ bucket, prefix, profile }: CaLocation) => ({
  certificate: { bucket, key: `${prefix}/${profile}/certificate.pem` },
  sealedKey: { bucket, key: `${prefix}/${profile}/key.sealed` },
});

/** Returns the KMS encryption context for an object, so a copy at another location cannot be decrypted. */
export const encryptionContextOf = ({ bucket, key }: S3ObjectLocation): string => `${bucket}/${key}`;

/** The stored object with a CA's encrypted key. It includes the certificate, so a single write creates the CA. */
export const sealedKeySchema = z.strictObject({ certificate: z.string(), key: kmsEncryptedTextSchema });

export interface StoredCa {
  readonly certificate: StoredObject | undefined;
  readonly sealedKey: StoredObject | undefined;
}

export async function readStoredCa(
  s3: WorkerAwsClients['s3'],
  location: CaLocation,
  signal: AbortSignal,
): Promise<StoredCa> {
  const names = caObjectNames(location);
  const [certificate, sealedKey] = await Promise.all([
    readObject(s3, names.certificate, signal),
    readObject(s3, names.sealedKey, signal),
  ]);
  return { certificate, sealedKey };
}

/**
 * Reads a CA and decrypts its key for signing.
 *
 * @throws {ZonewrightError} `GateFailed` if the CA does not exist, `ForeignResource` if its key or certificate is
 * missing
 */
export async function loadCaKeyPair(
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  location: CaLocation,
  signal: AbortSignal,
): Promise<KeyPair> {
  const { certificate, sealedKey } = await readStoredCa(s3, location, signal);
  const name = caObjectNames(location).sealedKey;
  const keyPem =
    sealedKey &&
    (await decryptWithKmsDataKey(
      kms,
      parseStoredJsonText(sealedKeySchema, sealedKey.text, name.key).key,
      encryptionContextOf(name),
      signal,
    ));
  const pair = validateKeyPair(`CA "${location.prefix}/${location.profile}"`, certificate?.text, keyPem);
  if (pair) return pair;
  throw new ZonewrightError(
    'GateFailed',
    `Cannot sign with CA "${location.prefix}/${location.profile}": it does not exist`,
  );
}
