/**
 * A backup's recovery set, `recovery.json`: copies of the zone store documents that are needed to run the zone again
 * when its bucket is gone. Encrypted documents are copied as they are, so the set reveals no key and no secret.
 */
import { z } from 'zod';
import { ZonewrightError } from '../errors.ts';
import { SECRETS_ENCRYPTION_KEY } from '../pki/secrets-encryption.ts';
import { currentServicesRecord } from '../services/state/zone-state.ts';
import { servicesRecordKey, servicesRecordSchema, type ServicesRecord } from '../services/state/record.ts';
import { parseStoredJsonText } from '../store/formats.ts';
import { manifestKey, zoneManifestSchema, type ZoneManifest } from '../zone/state/zone-manifest.ts';
import { backupKeys, backupOriginSchema } from '../etcd/backup.ts';
import {
  currentRevisions,
  revisionsKey,
  revisionsSchema,
  type Revision,
} from '../services/state/revisions.ts';

export const RECOVERY_SET_FORMAT = 1;

/** The size limit of `recovery.json`. Most sets are far below 1 MB; rendered Helm charts can add many more. */
export const MAX_RECOVERY_SET_BYTES = 256 * 2 ** 20;

/** @param folder the backup's folder, ending with a slash */
export const recoverySetKey = (folder: string): string => backupKeys(folder).recoverySet;

const sealingSchema = z.object({
  /**
   * The `<bucket>/<key>` that the document was sealed for. It is the KMS encryption context and the cipher's
   * authenticated data, so it stays the same wherever the set is copied.
   */
  place: z.string().min(1),
  /** Every KMS ciphertext in the document's text, exactly as it occurs there: data keys, or the values of a secret. */
  kmsCiphertexts: z.array(z.base64().min(1)),
});

const documentSchema = z.object({
  /** The document's key in the zone store. */
  key: z.string().min(1),
  text: z.string(),
  /** Present if the document has encrypted content. */
  sealed: sealingSchema.optional(),
});
export type RecoveryDocument = z.output<typeof documentSchema>;

export const recoverySetSchema = backupOriginSchema.extend({
  format: z.literal(RECOVERY_SET_FORMAT),
  backup: z.string().min(1),
  collectedAt: z.iso.datetime(),
  kubernetesVersion: z.string().min(1),
  /**
   * The manifest, the services record and revisions, the CAs and keys, the secrets and OAuth 2.0 clients in use, and
   * the initial resources with their Secrets.
   */
  documents: z.array(documentSchema),
  /** The documents that the zone refers to but that could not be copied. */
  missing: z.array(z.object({ key: z.string(), because: z.string() })),
});
export type RecoverySet = z.output<typeof recoverySetSchema>;

/** Returns the copy of a zone store document, or `undefined` if the set has none. */
export const findRecoveryDocument = (set: RecoverySet, key: string): RecoveryDocument | undefined =>
  set.documents.find((document) => document.key === key);

const describe = (set: RecoverySet, key: string): string =>
  `"${key}" in the recovery set of backup "${set.backup}"`;

const missingError = (set: RecoverySet, { key, because }: RecoverySet['missing'][number]): ZonewrightError =>
  new ZonewrightError('InvalidInput', `Cannot find ${describe(set, key)}: ${because}`);

/** The zone's manifest at the time of the backup. */
export function manifestOfRecoverySet(set: RecoverySet): ZoneManifest {
  const key = manifestKey(set.zone);
  const document = findRecoveryDocument(set, key);
  if (document === undefined) throw new ZonewrightError('InvalidInput', `Cannot find ${describe(set, key)}`);
  return parseStoredJsonText(zoneManifestSchema, document.text, describe(set, key));
}

/** The zone's services at the time of the backup. The record is empty if the zone had none. */
export function servicesOfRecoverySet(set: RecoverySet): ServicesRecord {
  const key = servicesRecordKey(set.zone);
  const lost = set.missing.find((one) => one.key === key);
  if (lost !== undefined) throw missingError(set, lost);
  const document = findRecoveryDocument(set, key);
  const record = document && parseStoredJsonText(servicesRecordSchema, document.text, describe(set, key));
  return currentServicesRecord({ zone: set.zone, createdAt: set.zoneCreatedAt }, record);
}

/** A service's revisions at the time of the backup. */
export function revisionsOfRecoverySet(set: RecoverySet, service: string): readonly Revision[] {
  const key = revisionsKey(set.zone, service);
  const document = findRecoveryDocument(set, key);
  const stored = document && parseStoredJsonText(revisionsSchema, document.text, describe(set, key));
  return currentRevisions(set.zoneCreatedAt, stored);
}

/**
 * The sealed key that encrypts the backup's Secrets, or `undefined` if the zone had none.
 *
 * @throws {ZonewrightError} `InvalidInput` if the zone had a key that could not be copied
 */
export function encryptionKeyOfRecoverySet(set: RecoverySet): RecoveryDocument | undefined {
  const suffix = `/pki/${SECRETS_ENCRYPTION_KEY.id}/key.sealed`;
  const lost = set.missing.find(({ key }) => key.endsWith(suffix));
  if (lost !== undefined) throw missingError(set, lost);
  return set.documents.find(({ sealed }) => sealed?.place.endsWith(suffix));
}

/** What a border needs to run an API server on a backup. It holds no secret, so workflows pass it to activities. */
export interface BackupApiServerSettings {
  /** Names the encryption key that was delivered to the borders. Absent if the backup has none. */
  readonly keyId?: string;
  /** The source zone's Service address range. Absent if the backup has no recovery set. */
  readonly serviceCidr?: string;
}

/** The name of a delivered encryption key among a border's secrets. It is not a valid service name. */
export const backupKeySecretId = (keyId: string): string => `backup_key_${keyId}`;

/** The border certificate whose public key encrypts a backup's encryption key in transit. */
export const BACKUP_KEY_SEALED_FOR = 'operator';
