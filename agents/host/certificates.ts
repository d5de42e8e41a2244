/** Obtains a machine's certificates. Keys never leave the machine; CSRs go to its own prefix of the zone store. */
import { X509Certificate } from 'node:crypto';
import { machineCertificatesSchema, type MachineCertificates } from '../../domain/machine-config.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import {
  RENEWAL_OVERDUE_METRIC,
  certificateRenewalOverdueTime,
  TEXTFILE_METRICS_DIR,
} from '../../domain/machines/monitoring.ts';
import type { MachineFiles } from './files.ts';
import { isCertificateUsable, ensureKey, renewalTimeOf, createSigningRequest } from './key-pairs.ts';
import type { MachineStore } from './store.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';

/** A certificate that the machine needs, with its private key. */
export interface MissingCertificate {
  readonly profile: CertificateProfile;
  readonly keyPem: string;
}

export const isStillNeeded = (files: MachineFiles, { neededUntil }: CertificateProfile): boolean =>
  neededUntil === undefined || files.read(neededUntil) === undefined;

/** Generates missing keys. Returns the certificates that are missing, do not match their key, or are due for renewal. */
export async function ensureKeysAndListCertsToRequest(
  files: MachineFiles,
  domain: string,
  profiles: readonly CertificateProfile[],
): Promise<readonly MissingCertificate[]> {
  const needed = profiles.filter((profile) => isStillNeeded(files, profile));
  const keys = await Promise.all(
    needed.map(async (profile) => ({ profile, keyPem: await ensureKey(files, profile.path, profile.owner) })),
  );
  return keys.filter(({ profile, keyPem }) => {
    const authority = files.read(authorityProfile(profile.authority, domain).path);
    return !isCertificateUsable(files.read(`${profile.path}.crt`), keyPem, authority);
  });
}

export async function uploadSigningRequests(
  store: MachineStore,
  missing: readonly MissingCertificate[],
): Promise<void> {
  for (const { profile, keyPem } of missing) {
    await store.put(store.keys.request(profile.id), createSigningRequest(keyPem, profile.id));
  }
}

/** Returns the profile ids that still lack a valid certificate in the CA's response, which might be an old one. */
export function idsOfCertificatesNotYetIssued(
  document: MachineCertificates | undefined,
  missing: readonly MissingCertificate[],
): readonly string[] {
  return missing
    .filter(
      ({ profile, keyPem }) =>
        !isCertificateUsable(
          document?.certificates[profile.id],
          keyPem,
          document?.authorities[profile.authority],
        ),
    )
    .map(({ profile }) => profile.id);
}

export async function readCertificates(store: MachineStore): Promise<MachineCertificates | undefined> {
  const text = await store.get(store.keys.certificates);
  return text === undefined
    ? undefined
    : parseStoredJsonText(machineCertificatesSchema, text, `"${store.keys.certificates}"`);
}

/**
 * Writes a metric with the time at which each certificate's renewal is overdue, so that an alert fires before expiry.
 *
 * @param agent the agent that manages these certificates
 */
export function writeRenewalMetrics(
  files: MachineFiles,
  agent: string,
  profiles: readonly Pick<CertificateProfile, 'id' | 'path' | 'neededUntil'>[],
): void {
  const lines = profiles.flatMap(({ id, path, neededUntil }) => {
    const pem = neededUntil === undefined ? files.read(`${path}.crt`) : undefined;
    if (pem === undefined) return [];
    const late = certificateRenewalOverdueTime(
      renewalTimeOf(pem),
      Date.parse(new X509Certificate(pem).validTo),
    );
    return `${RENEWAL_OVERDUE_METRIC}{certificate="${id}"} ${late / 1_000}\n`;
  });
  files.write({ path: `${TEXTFILE_METRICS_DIR}/${agent}.prom`, text: lines.join('') });
}
