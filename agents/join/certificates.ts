import { setTimeout as sleep } from 'node:timers/promises';
import type { MachineCertificates } from '../../domain/machine-config.ts';
import { authorityProfiles, SERVICE_ACCOUNT_KEY, SSH_HOST_FILES } from '../../domain/pki/authorities.ts';
import type { CertificateProfile } from '../../domain/machines/certificates.ts';
import { certificatesOfBundle } from '../../domain/pki/keyset.ts';
import {
  idsOfCertificatesNotYetIssued,
  readCertificates,
  uploadSigningRequests,
  type MissingCertificate,
} from '../host/certificates.ts';
import type { MachineFiles } from '../host/files.ts';
import { decryptForMachine } from '../host/open-sealed.ts';
import { ensureKey, publicKeyPemOf, renewalTimeOf } from '../host/key-pairs.ts';
import type { MachineStore } from '../host/store.ts';
import type { JoinDependencies } from './machine.ts';

/** The last rotation step that this machine has carried out. */
export const ROTATION_STEP_PATH = '/etc/zonewright/pki/rotation-step';

/**
 * Installs the key that signs service account tokens and publishes its public key. The key arrives encrypted with the
 * certificates. If the zone's CAs do not store it, the zone has a single director, which generates the key itself.
 */
export async function ensureServiceAccountKey(
  files: MachineFiles,
  store: MachineStore,
  sealedFor: CertificateProfile,
): Promise<void> {
  const { path, owner } = SERVICE_ACCOUNT_KEY;
  const document = files.read(`${path}.key`) === undefined ? await readCertificates(store) : undefined;
  if (document?.serviceAccountKey)
    installServiceAccountKey(files, document, files.read(`${sealedFor.path}.key`) ?? '');
  const publicKey = publicKeyPemOf(await ensureKey(files, path, owner));
  // During a rotation the file has a second key.
  if (!files.read(`${path}.pub`)?.includes(publicKey)) files.write({ path: `${path}.pub`, text: publicKey });
  await store.put(store.keys.serviceAccountPublicKey, publicKey);
}

/** Writes the key that signs service account tokens, and the public keys that verify them. */
export function installServiceAccountKey(
  files: MachineFiles,
  { serviceAccountKey, serviceAccountPublicKeys }: MachineCertificates,
  decryptionKey: string,
): void {
  const { id, path, owner } = SERVICE_ACCOUNT_KEY;
  if (serviceAccountKey === undefined)
    throw new Error("Cannot find the service account key: expected it with the machine's certificates");
  const key = decryptForMachine(serviceAccountKey, id, decryptionKey);
  files.write({ path: `${path}.pub`, text: serviceAccountPublicKeys ?? publicKeyPemOf(key) });
  files.write({ path: `${path}.key`, text: key, mode: 0o600, owner });
}

/** The response usually comes within these first polls. */
const QUICK_POLLS = 12;
/** Resend the signing requests after this many polls without a response. */
const POLLS_BEFORE_RESEND = 60;

/** Uploads signing requests, and waits for a response that has a certificate for each. */
export async function requestCertificates(
  { report, pollMs }: Pick<JoinDependencies, 'report' | 'pollMs'>,
  store: MachineStore,
  missing: readonly MissingCertificate[],
): Promise<MachineCertificates> {
  await report.enter('requests');
  await uploadSigningRequests(store, missing);
  await report.enter('certificates');
  for (let polls = 1; ; polls += 1) {
    const document = await readCertificates(store);
    const pending = idsOfCertificatesNotYetIssued(document, missing);
    if (document && pending.length === 0) return document;
    await report.detail(`waiting for certificates: ${pending.join(', ')}`);
    // A request uploaded while others were being signed is older than the response, so the signer skips it.
    if (document && polls % POLLS_BEFORE_RESEND === 0)
      await uploadSigningRequests(
        store,
        missing.filter(({ profile }) => pending.includes(profile.id)),
      );
    await sleep(polls <= QUICK_POLLS ? pollMs / 4 : pollMs);
  }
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
    // A bundle that shares a CA with the old one comes from a rotation, which restarts one machine at a time.
    const isRotated = certificatesOfBundle(files.read(path) ?? '').some((pem) => text?.includes(pem));
    return text !== undefined && files.write({ path, text }) && !isRotated;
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
