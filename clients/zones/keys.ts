/** Lists a zone's CAs, keys and certificates from the zone store. It decrypts nothing and contacts no machine. */
import { hash, X509Certificate } from 'node:crypto';
import pMap from 'p-map';
import { withAws, type AwsClients } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { readObjectText } from '../../connections/zone-store.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { machineCertificatesSchema } from '../../domain/machine-config.ts';
import { certificateProfiles } from '../../domain/machines/certificates.ts';
import { SERVICE_ACCOUNT_KEY } from '../../domain/pki/authorities.ts';
import { expiryOf, type CertificateExpiry, type CertificateValidity } from '../../domain/pki/expiry.ts';
import { machineFactsSchema } from '../../domain/pki/facts.ts';
import { membersOf, publicKeysetSchema, type KeyState } from '../../domain/pki/keyset.ts';
import type { Rotation } from '../../domain/pki/rotation.ts';
import { SECRETS_ENCRYPTION_KEY } from '../../domain/pki/secrets-encryption.ts';
import { authority } from '../../domain/resources/authority.ts';
import { machineCertificates } from '../../domain/resources/machine-certificates.ts';
import { parseStoredDocument, parseStoredJsonText } from '../../domain/store/formats.ts';
import type { ManifestEntry, ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { CONCURRENCY, proxyCertificate } from './certificates.ts';

export interface ListedKey {
  /** A `key` is the service account key or the key that encrypts Secrets. */
  readonly kind: 'ca' | 'key' | 'machine' | 'service' | 'zone-proxy';
  /** For a CA or a key, the name that `pki rotate` takes. */
  readonly name: string;
  /** The machine that holds the certificate. */
  readonly machine?: string;
  /** For a CA or a key: its part in a rotation. */
  readonly use?: KeyState;
  /** The start of the public key's SHA-256. Absent for the zone proxy. */
  readonly keyId?: string;
  /** The `keyId` of the CA that signed the certificate. */
  readonly signedBy?: string;
  readonly issuedAt: string;
  /** Null for a key, which does not expire. */
  readonly expiresAt: string | null;
  readonly state: CertificateExpiry['state'];
}

export interface ZoneKeys {
  readonly zone: string;
  /** The rotation that is under way. */
  readonly rotation: Rotation | null;
  readonly keys: readonly ListedKey[];
  /** What could not be read, each with the reason. */
  readonly unchecked: readonly string[];
}

type Store = Pick<AwsClients, 's3'>;

interface StoredKey {
  readonly listed: ListedKey;
  readonly certificate: X509Certificate;
}

export async function listZoneKeys(context: ZonewrightContext, manifest: ZoneManifest): Promise<ZoneKeys> {
  const unchecked: string[] = [];
  const readAll = async <T>(kind: string, read: (entry: ManifestEntry) => Promise<T[]>): Promise<T[]> => {
    const entries = manifest.made
      .filter((entry) => entry.kind === kind && entry.ref !== undefined)
      .toSorted((a, b) => a.step.localeCompare(b.step, 'en', { numeric: true }));
    const readOne = (entry: ManifestEntry) =>
      read(entry).catch((error: unknown) => {
        unchecked.push(`${entry.step}: ${reasonOf(error)}`);
        return [];
      });
    return (await pMap(entries, readOne, { concurrency: CONCURRENCY })).flat();
  };
  const keys = await withAws(context, async (aws) => {
    const stored = await readAll('authority', (entry) => readKeyset(aws, entry));
    const signed = await readAll('machine-certificates', (entry) => readMachine(aws, entry, stored));
    return [...stored.map(({ listed }) => listed), ...signed];
  });
  for (const found of await proxyCertificate(context)) {
    if (typeof found === 'string') unchecked.push(found);
    else keys.push({ kind: 'zone-proxy', name: found.name, ...datesOf(found) });
  }
  return { zone: manifest.zone, rotation: manifest.rotation ?? null, keys, unchecked };
}

async function readOrThrow(aws: Store, bucket: string, key: string): Promise<string> {
  const text = await readObjectText(aws, bucket, key);
  if (text === undefined) throw new Error(`"${key}" is missing from the zone store`);
  return text;
}

async function readKeyset(aws: Store, { step, plan }: ManifestEntry): Promise<StoredKey[]> {
  const { bucket, prefix, profile } = parseStoredDocument(authority.plan, plan, `the plan of step "${step}"`);
  const key = `${prefix}/${profile}/key.sealed`;
  const keyset = parseStoredJsonText(publicKeysetSchema, await readOrThrow(aws, bucket, key), `"${key}"`);
  const isCa = profile !== SERVICE_ACCOUNT_KEY.id && profile !== SECRETS_ENCRYPTION_KEY.id;
  return membersOf(keyset).map(({ certificate: pem, state: use }) => {
    const certificate = new X509Certificate(pem);
    const common = { use, ...describe(certificate) };
    // A key is stored with a certificate, whose dates nothing checks.
    const listed: ListedKey = isCa
      ? { kind: 'ca', name: `${profile}-ca`, ...common }
      : { kind: 'key', name: profile, ...common, expiresAt: null, state: 'valid' };
    return { listed, certificate };
  });
}

async function readMachine(
  aws: Store,
  { step, plan, ref }: ManifestEntry,
  stored: readonly StoredKey[],
): Promise<ListedKey[]> {
  const { bucket, facts } = parseStoredDocument(machineCertificates.plan, plan, `the plan of step "${step}"`);
  const text = await readOrThrow(aws, bucket, ref?.id ?? '');
  const { certificates } = parseStoredJsonText(machineCertificatesSchema, text, `"${ref?.id}"`);
  const profiles = certificateProfiles(
    parseStoredDocument(machineFactsSchema, facts, `the facts of "${step}"`),
  );
  return Object.entries(certificates).map(([name, pem]): ListedKey => {
    const certificate = new X509Certificate(pem);
    const signedBy = stored.find((ca) => certificate.checkIssued(ca.certificate))?.listed.keyId;
    const kind = profiles.some(({ id }) => id === name) ? 'machine' : 'service';
    return {
      kind,
      name,
      machine: step.split('/')[1] ?? '',
      ...describe(certificate),
      ...(signedBy && { signedBy }),
    };
  });
}

const describe = ({ publicKey, validFrom, validTo }: X509Certificate) => ({
  keyId: hash('sha256', publicKey.export({ type: 'spki', format: 'der' })).slice(0, 12),
  ...datesOf({ notBefore: Date.parse(validFrom), notAfter: Date.parse(validTo) }),
});

function datesOf(validity: Pick<CertificateValidity, 'notBefore' | 'notAfter'>) {
  const { expiresAt, state } = expiryOf({ kind: 'machine', name: '', ...validity }, Date.now());
  return { issuedAt: new Date(validity.notBefore).toISOString(), expiresAt, state };
}
