/** Obtains a machine's certificates. Keys never leave the machine; CSRs go to its own prefix of the zone store. */
import { X509Certificate } from 'node:crypto';
import { machineCertificatesSchema, type MachineCertificates } from '../../domain/machine-config.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { CERTIFICATE_LATE, lateAt, LEFT_METRICS } from '../../domain/machines/monitoring.ts';
import type { MachineFiles } from './files.ts';
import { certificateFits, ensureKey, renewalOf, signingRequest } from './key-pairs.ts';
import type { MachineStore } from './store.ts';
import { readStored } from '../../domain/store/formats.ts';

/** A certificate that the machine needs, with its private key. */
export interface Missing {
  readonly profile: CertificateProfile;
  readonly keyPem: string;
}

/** Generates missing keys. Returns the certificates that are missing, do not match their key, or are due for renewal. */
export async function ensureKeys(
  files: MachineFiles,
  domain: string,
  profiles: readonly CertificateProfile[],
): Promise<readonly Missing[]> {
  const missing: Missing[] = [];
  for (const profile of profiles) {
    if (profile.neededUntil !== undefined && files.read(profile.neededUntil) !== undefined) continue;
    const keyPem = await ensureKey(files, profile.path, profile.owner);
    const authority = files.read(authorityProfile(profile.authority, domain).path);
    if (!certificateFits(files.read(`${profile.path}.crt`), keyPem, authority))
      missing.push({ profile, keyPem });
  }
  return missing;
}

export async function putRequests(store: MachineStore, missing: readonly Missing[]): Promise<void> {
  for (const { profile, keyPem } of missing) {
    await store.put(store.keys.request(profile.id), signingRequest(keyPem, profile.id));
  }
}

/** Ids of the profiles that the document has no valid certificate for. It may be the response to an older request. */
export function stillMissing(
  document: MachineCertificates | undefined,
  missing: readonly Missing[],
): readonly string[] {
  return missing
    .filter(
      ({ profile, keyPem }) =>
        !certificateFits(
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
    : readStored(machineCertificatesSchema, text, `"${store.keys.certificates}"`);
}

/**
 * Writes a metric with the time at which each certificate's renewal is overdue, so that an alert fires before expiry.
 *
 * @param agent the agent that manages these certificates
 */
export function noteEnds(
  files: MachineFiles,
  agent: string,
  profiles: readonly Pick<CertificateProfile, 'id' | 'path' | 'neededUntil'>[],
): void {
  const lines = profiles.flatMap(({ id, path, neededUntil }) => {
    const pem = neededUntil === undefined ? files.read(`${path}.crt`) : undefined;
    if (pem === undefined) return [];
    const late = lateAt(renewalOf(pem), Date.parse(new X509Certificate(pem).validTo));
    return `${CERTIFICATE_LATE}{certificate="${id}"} ${late / 1_000}\n`;
  });
  files.write({ path: `${LEFT_METRICS}/${agent}.prom`, text: lines.join('') });
}
