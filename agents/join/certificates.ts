import type { MachineCertificates } from '../../domain/machine-config.ts';
import { authorityProfiles, SERVICE_ACCOUNT_KEY, SSH_HOST_FILES } from '../../domain/pki/authorities.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { readCertificates, type MissingCertificate } from '../host/certificates.ts';
import type { MachineFiles } from '../host/files.ts';
import { decryptForMachine } from '../host/open-sealed.ts';
import { ensureKey, publicKeyPemOf, renewalTimeOf } from '../host/key-pairs.ts';
import type { MachineStore } from '../host/store.ts';

/**
 * Installs the key that signs service account tokens and publishes its public key. The key arrives encrypted with the
 * certificates. If the zone's CAs do not store it, the zone has a single director, which generates the key itself.
 */
export async function ensureServiceAccountKey(
  files: MachineFiles,
  store: MachineStore,
  sealedFor: CertificateProfile,
): Promise<void> {
  const { id, path, owner } = SERVICE_ACCOUNT_KEY;
  if (files.read(`${path}.key`) === undefined) {
    const sealed = (await readCertificates(store))?.serviceAccountKey;
    const decryptionKey = files.read(`${sealedFor.path}.key`) ?? '';
    if (sealed)
      files.write({
        path: `${path}.key`,
        text: decryptForMachine(sealed, id, decryptionKey),
        mode: 0o600,
        owner,
      });
  }
  const publicKey = publicKeyPemOf(await ensureKey(files, path, owner));
  files.write({ path: `${path}.pub`, text: publicKey });
  await store.put(store.keys.serviceAccountPublicKey, publicKey);
}

/** Returns when the first of the given certificates is due for renewal, in milliseconds since the epoch. */
export function nextCertificateRenewalAt(
  files: MachineFiles,
  profiles: readonly CertificateProfile[],
): number {
  const renewable = profiles.filter(({ neededUntil }) => neededUntil === undefined);
  return Math.min(...renewable.map(({ path }) => renewalTimeOf(files.read(`${path}.crt`) ?? '')));
}

/** What a renewal changed. Programs reload their certificates, but need a restart to pick up a new CA. */
export type CertificateRenewalOutcome = 'nothing' | 'certificates' | 'authorities';

/** Writes the signed certificates and the CA certificates, and returns what changed. */
export function installCertificates(
  files: MachineFiles,
  domain: string,
  document: MachineCertificates,
  missing: readonly MissingCertificate[],
): CertificateRenewalOutcome {
  const authorities = authorityProfiles(domain).map(({ id, path }) => {
    const text = document.authorities[id];
    return text !== undefined && files.write({ path, text });
  });
  const certificates = missing.map(({ profile }) =>
    files.write({
      path: `${profile.path}.crt`,
      text: document.certificates[profile.id] ?? '',
      owner: profile.owner,
    }),
  );
  if (document.ssh !== undefined) {
    files.write({ path: SSH_HOST_FILES.certificate, text: `${document.ssh.certificate}\n` });
    files.write({ path: SSH_HOST_FILES.people, text: `${document.ssh.people}\n` });
  }
  if (authorities.includes(true)) return 'authorities';
  return certificates.includes(true) ? 'certificates' : 'nothing';
}
