import { ZonewrightError } from '../../domain/errors.ts';
import {
  keysetSchemaOf,
  membersOf,
  trustedCertificates,
  type Keyset,
  type KeyState,
} from '../../domain/pki/keyset.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import { validateKeyPair, type KeyPair } from './certificate.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readObject, type S3ObjectLocation, type StoredObject } from '../cloud/store/objects.ts';
import { decryptWithKmsDataKey } from '../cloud/store/sealing.ts';
import { kmsEncryptedTextSchema, type KmsEncryptedText } from '../../connections/backups/sealed-text.ts';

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
export const sealedKeySchema = keysetSchemaOf(kmsEncryptedTextSchema);
export type SealedKeyset = Keyset<KmsEncryptedText>;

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

/** The active key pair of a CA. */
export interface LoadedCa extends KeyPair {
  /** The certificates that peers must trust: the active one, and during a rotation a second. */
  readonly trusted: readonly string[];
  readonly keyset: SealedKeyset;
}

/**
 * Reads a CA and decrypts its active key for signing.
 *
 * @throws {ZonewrightError} `GateFailed` if the CA does not exist, `ForeignResource` if its key or certificate is
 * missing
 */
export async function loadCaKeyPair(
  { s3, kms }: Pick<WorkerAwsClients, 's3' | 'kms'>,
  location: CaLocation,
  signal: AbortSignal,
): Promise<LoadedCa> {
  const { certificate, sealedKey } = await readStoredCa(s3, location, signal);
  const name = caObjectNames(location).sealedKey;
  const keyset = sealedKey && parseStoredJsonText(sealedKeySchema, sealedKey.text, name.key);
  const keyPem = keyset && (await decryptWithKmsDataKey(kms, keyset.key, encryptionContextOf(name), signal));
  // The public object is a bundle during a rotation, and is written after the keyset.
  const pem =
    keyset && certificate?.text.includes(keyset.certificate) ? keyset.certificate : certificate?.text;
  const pair = validateKeyPair(`CA "${location.prefix}/${location.profile}"`, pem, keyPem);
  if (pair && keyset) return { ...pair, trusted: trustedCertificates(keyset), keyset };
  throw new ZonewrightError(
    'GateFailed',
    `Cannot sign with CA "${location.prefix}/${location.profile}": it does not exist`,
  );
}

/** Decrypts every key of a keyset, the active one first. @param place the encryption context that it was sealed with */
export const openKeyset = (
  kms: WorkerAwsClients['kms'],
  keyset: SealedKeyset,
  place: string,
  signal: AbortSignal,
): Promise<{ readonly keyPem: string; readonly state: KeyState }[]> =>
  Promise.all(
    membersOf(keyset).map(async ({ key, state }) => ({
      keyPem: await decryptWithKmsDataKey(kms, key, place, signal),
      state,
    })),
  );
