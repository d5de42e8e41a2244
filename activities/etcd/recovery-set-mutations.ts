/** Collects a backup's recovery set. This runs on the `aws` worker, which can copy sealed documents but not open them. */
import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { backupFolder } from '../../domain/etcd/backup.ts';
import {
  MAX_RECOVERY_SET_BYTES,
  RECOVERY_SET_FORMAT,
  recoverySetKey,
  type RecoveryDocument,
  type RecoverySet,
} from '../../domain/backups/recovery-set.ts';
import { BOUNDED_CONCURRENCY } from '../../domain/pagination.ts';
import { membersOf } from '../../domain/pki/keyset.ts';
import { authority } from '../../domain/resources/authority.ts';
import { currentServicesRecord } from '../../domain/services/state/zone-state.ts';
import { OAUTH2_REGISTRATIONS_PREFIX } from '../../domain/services/spec/oauth2.ts';
import { secretNamesUsedByMetricGates } from '../../domain/services/state/gate-secrets.ts';
import { committedVersionOf } from '../../domain/services/state/committed.ts';
import { secretsOf, servicesRecordKey, servicesRecordSchema } from '../../domain/services/state/record.ts';
import { secretKey, storedSecretSchema } from '../../domain/services/state/secret-versions.ts';
import { parseStoredDocument, parseStoredJsonText } from '../../domain/store/formats.ts';
import { renderedResourcesKey } from '../../domain/zone/kubernetes/initial-resources.ts';
import { resourceSecretsKey } from '../../domain/zone/kubernetes/resource-secrets.ts';
import { oauthRegistrationSecretName, signInSecretName } from '../../domain/zone/spec/sign-in.ts';
import { manifestKey, type ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { isAlreadyExists } from '../cloud/aws/errors.ts';
import { s3BackupStore, type BackupName } from '../cloud/store/backups.ts';
import { readManifestOrThrow } from '../cloud/store/zone-manifests.ts';
import { MAX_LARGE_OBJECT_BYTES, putObject, readObject } from '../cloud/store/objects.ts';
import { caObjectNames, encryptionContextOf, sealedKeySchema } from '../pki/authority-store.ts';
import { asActivity } from '../runtime/failures.ts';
import { bundleKey } from '../../domain/services/spec/deployment.ts';
import { kmsEncryptedTextSchema } from '../../connections/backups/sealed-text.ts';
import { mapWrites } from '../runtime/map-writes.ts';

/** The number of missing documents that are named in a workflow history. The set itself names all of them. */
const MAX_NAMED = 10;

export const recoverySetMutations = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /**
   * Writes the backup's recovery set, unless an earlier attempt has. A document that is missing or unreadable is
   * reported, and does not fail the backup: the snapshot is still worth having.
   */
  'backup.collect': asActivity(
    'store the recovery set',
    async (name: BackupName): Promise<{ readonly missing: readonly string[] }> => {
      const signal = Context.current().cancellationSignal;
      const set = await collectRecoverySet(s3, name, signal);
      const location = { bucket: name.bucket, key: recoverySetKey(backupFolder(name.zone, name.backup)) };
      try {
        await putObject(s3, location, JSON.stringify(set), { ifNew: true }, { signal });
      } catch (error) {
        if (!isAlreadyExists(error)) throw error;
      }
      return { missing: set.missing.slice(0, MAX_NAMED).map(({ key }) => key) };
    },
  ),
});

/** A zone store document that belongs in the set. */
interface WantedDocument {
  readonly key: string;
  /** True if the zone is complete without it. */
  readonly optional?: boolean;
  /** For a sealed document: finds the KMS ciphertexts in its text. */
  readonly kmsCiphertextsIn?: (text: string, what: string) => string[];
}

const ciphertextsInKeyPair = (text: string, what: string): string[] =>
  membersOf(parseStoredJsonText(sealedKeySchema, text, what)).map(({ key }) => key.dataKey);
const ciphertextsInSealedText = (text: string, what: string): string[] => [
  parseStoredJsonText(kmsEncryptedTextSchema, text, what).dataKey,
];
const ciphertextsInSecret = (text: string, what: string): string[] =>
  parseStoredJsonText(storedSecretSchema, text, what).values.map(({ sealed }) => sealed);

/** Reads the documents that a zone needs from the zone store. */
export async function collectRecoverySet(
  s3: S3Client,
  { bucket, zone, backup }: BackupName,
  signal: AbortSignal,
): Promise<RecoverySet> {
  const store = s3BackupStore(s3, bucket, signal);
  const copier = new DocumentCopier(s3, bucket, signal);
  const [{ manifest }, revisions, clients] = await Promise.all([
    readManifestOrThrow(s3, { bucket, key: manifestKey(zone) }, signal),
    store.list(`zones/${zone}/revisions/`),
    store.list(`${OAUTH2_REGISTRATIONS_PREFIX}${zone}/`),
  ]);
  copier.add({ key: manifestKey(zone), text: JSON.stringify(manifest) });
  const { secrets, bundles } = await copyServices(copier, manifest);
  await copier.copyAll([
    ...authoritiesOf(manifest),
    ...secrets,
    ...signInSecretsOf(manifest),
    ...clients.map(({ key }) => ({ key, optional: true, kmsCiphertextsIn: ciphertextsInSealedText })),
    ...revisions.map(({ key }) => ({ key, optional: true })),
  ]);
  // These come last and one at a time, because only they are large enough to reach the size limit.
  for (const wanted of [...bundles, ...initialResourcesOf(manifest)]) await copier.copy(wanted);
  return {
    format: RECOVERY_SET_FORMAT,
    zone,
    domain: manifest.domain,
    zoneCreatedAt: manifest.createdAt,
    backup,
    collectedAt: new Date().toISOString(),
    kubernetesVersion: manifest.spec.kubernetes.version,
    documents: copier.documents.toSorted(byKey),
    missing: copier.missing.toSorted(byKey),
  };
}

const byKey = (a: { readonly key: string }, b: { readonly key: string }): number =>
  a.key.localeCompare(b.key);

/** The CAs, the service account key and the encryption key. One that is still being created may not exist yet. */
const authoritiesOf = ({ made }: ZoneManifest): WantedDocument[] =>
  made
    .filter(({ kind }) => kind === 'authority')
    .flatMap(({ step, plan, ref }) => {
      const names = caObjectNames(parseStoredDocument(authority.plan, plan, `the plan of step "${step}"`));
      const optional = ref === undefined;
      return [
        { key: names.sealedKey.key, optional, kmsCiphertextsIn: ciphertextsInKeyPair },
        { key: names.certificate.key, optional },
      ];
    });

const wantedSecret = (name: string, optional: boolean): WantedDocument => ({
  key: secretKey(name),
  optional,
  kmsCiphertextsIn: ciphertextsInSecret,
});

const signInSecretsOf = ({ zone, spec }: ZoneManifest): WantedDocument[] =>
  spec.signIn === undefined
    ? []
    : [signInSecretName(zone), oauthRegistrationSecretName(zone)].map((name) => wantedSecret(name, true));

const initialResourcesOf = ({ zone, facts }: ZoneManifest): WantedDocument[] => [
  { key: resourceSecretsKey(zone), optional: true, kmsCiphertextsIn: ciphertextsInSealedText },
  ...(facts?.resources ?? []).map(({ digest }) => ({ key: renderedResourcesKey(digest) })),
];

/** Copies the services record, and returns the secrets and manifests that its services use. */
async function copyServices(
  copier: DocumentCopier,
  manifest: ZoneManifest,
): Promise<Record<'secrets' | 'bundles', WantedDocument[]>> {
  const key = servicesRecordKey(manifest.zone);
  const record = await copier.copy({ key, optional: true }, (text) =>
    parseStoredJsonText(servicesRecordSchema, text, `"${key}"`),
  );
  const services = Object.values(currentServicesRecord(manifest, record).services);
  const specs = services.flatMap((one) => [one.spec, committedVersionOf(one).spec]);
  const required = [
    ...specs.flatMap(({ secrets = [] }) => secrets.map(({ name }) => name)),
    ...secretNamesUsedByMetricGates(specs),
  ];
  // This adds the secrets of older generations, and the names of OAuth 2.0 clients, which are stored elsewhere.
  const mounted = services.flatMap((service) => secretsOf(service).map(({ name }) => name));
  const secrets = [
    ...required.map((name) => wantedSecret(name, false)),
    ...mounted.map((name) => wantedSecret(name, true)),
  ];
  const bundles = services.flatMap(({ spec, formerBundle }) =>
    [spec.from?.bundle ?? [], formerBundle ?? []].flat(),
  );
  return {
    secrets,
    bundles: [...new Set(bundles)].map((digest) => ({
      key: bundleKey(digest),
      kmsCiphertextsIn: ciphertextsInSealedText,
    })),
  };
}

/** Leaves room for the list of missing documents. */
const MAX_DOCUMENTS_BYTES = MAX_RECOVERY_SET_BYTES - 2 ** 20;

/** Accumulates the documents of one recovery set. */
class DocumentCopier {
  readonly documents: RecoveryDocument[] = [];
  readonly missing: RecoverySet['missing'] = [];
  readonly #s3: S3Client;
  readonly #bucket: string;
  readonly #signal: AbortSignal;
  readonly #seen = new Set<string>();
  #bytes = 0;

  constructor(s3: S3Client, bucket: string, signal: AbortSignal) {
    this.#s3 = s3;
    this.#bucket = bucket;
    this.#signal = signal;
  }

  add(document: RecoveryDocument): void {
    const bytes = this.#bytes + Buffer.byteLength(JSON.stringify(document)) + 1;
    if (bytes > MAX_DOCUMENTS_BYTES)
      throw new ZonewrightError(
        'GateFailed',
        `the recovery set would exceed ${MAX_RECOVERY_SET_BYTES} bytes`,
      );
    this.#bytes = bytes;
    this.documents.push(document);
  }

  async copyAll(wanted: readonly WantedDocument[]): Promise<void> {
    await mapWrites(wanted, (one) => this.copy(one), BOUNDED_CONCURRENCY);
  }

  /** Copies a document once, or records why it cannot. Returns the result of `parse`, if the document was copied. */
  async copy<T>(wanted: WantedDocument, parse?: (text: string) => T): Promise<T | undefined> {
    const { key, optional = false, kmsCiphertextsIn } = wanted;
    if (this.#seen.has(key)) return undefined;
    this.#seen.add(key);
    const location = { bucket: this.#bucket, key };
    try {
      const object = await readObject(this.#s3, location, this.#signal, MAX_LARGE_OBJECT_BYTES);
      if (object === undefined) {
        if (!optional) this.missing.push({ key, because: 'it was not in the zone store' });
        return undefined;
      }
      const parsed = parse?.(object.text);
      const kmsCiphertexts = kmsCiphertextsIn?.(object.text, `"${key}"`);
      const sealed = kmsCiphertexts && { place: encryptionContextOf(location), kmsCiphertexts };
      // Encode a sealed document again, because `rewrapRecoverySet` would not find a ciphertext with escaped slashes.
      this.add(
        sealed ? { key, text: JSON.stringify(JSON.parse(object.text)), sealed } : { key, text: object.text },
      );
      return parsed;
    } catch (error) {
      const isUnusable =
        error instanceof ZonewrightError && ['InvalidInput', 'GateFailed'].includes(error.type);
      if (!isUnusable) throw error;
      this.missing.push({ key, because: error.message });
      return undefined;
    }
  }
}
