/** Reads a machine's certificate signing requests (CSRs) and builds the document with its certificates. */
import type { S3Client } from '@aws-sdk/client-s3';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { NotYet } from '../../domain/errors.ts';
import { zoneStoreKeysOfMachine, type MachineCertificates } from '../../domain/machine-config.ts';
import { certificateProfiles, type CertificateProfile } from '../../domain/machines/certificates.ts';
import { parse } from '../../domain/input/parse.ts';
import { SERVICE_ACCOUNT_KEY, SSH_HOST_FILES, type AuthorityId } from '../../domain/pki/authorities.ts';
import { machineFactsSchema } from '../../domain/pki/facts.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readObject, listObjectVersions, type StoredObject } from '../cloud/store/objects.ts';
import { loadCaKeyPair, type LoadedCa } from './authority-store.ts';
import { deriveSerial } from './authority.ts';
import { backdatedNotBefore, parseCertificate, type KeyPair } from './certificate.ts';
import { encryptForMachine } from './seal-for-machine.ts';
import { csrPublicKey, signCsr } from './sign-request.ts';
import { signSshCertificate, sshPublicKey } from './ssh-certificate.ts';
import { isExternalHostId } from '../../domain/hosts.ts';

type Plan = PlanOf<'machine-certificates'>;
type Keys = Pick<WorkerAwsClients, 's3' | 'kms'>;

/** Returns the zone store keys where the machine uploads requests and reads responses. */
export const machineStoreKeys = ({ roleId, instanceId, storePrefix }: Plan) =>
  zoneStoreKeysOfMachine(`${roleId}:${instanceId}`, storePrefix);

export const machineCertificateProfiles = (plan: Plan): readonly CertificateProfile[] =>
  certificateProfiles(
    parse(machineFactsSchema, plan.facts, `the description of machine "${plan.instanceId}"`),
  );

/**
 * Reads the initial CSRs of a new machine.
 *
 * @throws {NotYet} until there is one for every certificate profile of its role
 */
export const readInitialCsrs = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  plan: Plan,
  waiting: Parameters<typeof readRequests>[3],
): Promise<readonly MachineCsr[]> => {
  const { bucket, instanceId } = plan;
  return readRequests(
    s3,
    { bucket, instanceId, keys: machineStoreKeys(plan) },
    machineCertificateProfiles(plan),
    waiting,
  );
};

/**
 * Reads the CSRs that a machine has uploaded so far for the profiles of its role and its services, and ignores others.
 * None is required, because a machine of the previous release may know fewer profiles.
 */
export const readExistingCsrs = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  plan: Plan,
  ofServices: readonly CertificateProfile[],
  signal: AbortSignal,
): Promise<readonly MachineCsr[]> => {
  const { bucket, instanceId } = plan;
  const allowed = [...machineCertificateProfiles(plan), ...ofServices];
  return readRequests(
    s3,
    { bucket, instanceId, keys: machineStoreKeys(plan) },
    [],
    { pollMs: 0, signal },
    allowed,
  );
};

/** Signs the CSRs of a machine that the caller has verified. The same CSRs give the same certificates. */
export async function signMachineCsrs(
  clients: Keys,
  spec: Pick<ZoneSpec, 'certificates'>,
  plan: Plan,
  uploaded: readonly MachineCsr[],
  signal: AbortSignal,
): Promise<MachineCertificates> {
  const requests = withZoneLifetime(spec, plan, uploaded);
  const authorities = await openAuthorities(clients, plan, requests, signal);
  return {
    certificates: Object.fromEntries(
      requests.map(({ profile, csr }) => [
        profile.id,
        signOne(plan, profile, csr, authorities[profile.authority]),
      ]),
    ),
    authorities: Object.fromEntries(
      Object.entries(authorities).map(([id, { trusted }]) => [id, trusted.join('')]),
    ) as MachineCertificates['authorities'],
    ...sshOf(requests, authorities),
    ...(await serviceAccountKey(clients, plan, requests, signal)),
  };
}

/** Applies `certificates.lifetimeMinutes` to the machine's own certificates that it renews. */
function withZoneLifetime(
  { certificates }: Pick<ZoneSpec, 'certificates'>,
  plan: Plan,
  requests: readonly MachineCsr[],
): readonly MachineCsr[] {
  if (certificates === undefined) return requests;
  const lifetimeDays = (certificates.lifetimeMinutes * MINUTE) / DAY;
  const renewed = machineCertificateProfiles(plan).flatMap(({ id, neededUntil }) =>
    neededUntil ? [] : [id],
  );
  return requests.map(({ profile, csr }) => ({
    profile: renewed.includes(profile.id) ? { ...profile, lifetimeDays } : profile,
    csr,
  }));
}

/** Signs the SSH host certificate. It expires with the X.509 certificate of the same key, which the machine renews. */
function sshOf(
  requests: readonly MachineCsr[],
  authorities: Readonly<Record<AuthorityId, LoadedCa>>,
): Pick<MachineCertificates, 'ssh'> {
  const request = requests.find(({ profile }) => profile.id === SSH_HOST_FILES.id);
  if (request === undefined) return {};
  const { profile, csr } = request;
  const from = backdatedNotBefore(csr.modifiedAt);
  const contents = {
    of: 'host',
    publicKey: csrPublicKey(csr.text, profile.id),
    keyId: profile.commonName,
    principals: [profile.commonName],
    from,
    to: new Date(from.getTime() + profile.lifetimeDays * DAY),
  } as const;
  return {
    ssh: {
      certificate: signSshCertificate(contents, authorities['ssh-hosts']),
      people: authorities['ssh-people'].trusted.map(sshPublicKey).join('\n'),
    },
  };
}

/** Returns the service account signing key, encrypted for one director. All directors must use the same key. */
async function serviceAccountKey(
  clients: Keys,
  plan: Plan,
  requests: readonly MachineCsr[],
  signal: AbortSignal,
): Promise<Pick<MachineCertificates, 'serviceAccountKey' | 'serviceAccountPublicKeys'>> {
  const { id, sealedFor } = SERVICE_ACCOUNT_KEY;
  const request = requests.find(({ profile }) => profile.id === sealedFor);
  if (plan.role !== 'director' || !request) return {};
  const location = { bucket: plan.bucket, prefix: plan.authorities, profile: id };
  const { keyPem, trusted } = await loadCaKeyPair(clients, location, signal);
  const publicKeys = trusted.map((pem) => parseCertificate(pem).publicKeyPem);
  return {
    serviceAccountKey: encryptForMachine(request.csr.text, id, keyPem),
    ...(publicKeys.length > 1 && { serviceAccountPublicKeys: publicKeys.join('') }),
  };
}

/** The CAs sent to every machine. The agents of the previous release reject a CA that they do not know. */
const ALWAYS_SENT: readonly AuthorityId[] = ['kubernetes', 'etcd', 'front-proxy', 'discovery'];

/** Returns the CAs that a machine needs along with a certificate. */
const authoritiesFor = ({ id, authority }: CertificateProfile): readonly AuthorityId[] =>
  id === SSH_HOST_FILES.id ? [authority, 'ssh-hosts', 'ssh-people'] : [authority];

/** Loads the CAs that every machine receives, plus those that its CSRs need. */
async function openAuthorities(
  clients: Keys,
  plan: Plan,
  requests: readonly MachineCsr[],
  signal: AbortSignal,
): Promise<Record<AuthorityId, LoadedCa>> {
  const ids = new Set([...ALWAYS_SENT, ...requests.flatMap(({ profile }) => authoritiesFor(profile))]);
  const pairs = await Promise.all(
    [...ids].map(async (profile) => {
      const location = { bucket: plan.bucket, prefix: plan.authorities, profile };
      return [profile, await loadCaKeyPair(clients, location, signal)] as const;
    }),
  );
  return Object.fromEntries(pairs) as Record<AuthorityId, LoadedCa>;
}

const signOne = (plan: Plan, profile: CertificateProfile, csr: StoredObject, authority: KeyPair): string =>
  signCsr({
    csrPem: csr.text,
    profile,
    authority,
    // Both values derive from the CSR and its upload time, so every attempt yields the same certificate,
    // while a renewal, which reuses the key, gets a new serial. So does a rotated CA, which keeps its subject.
    notBefore: backdatedNotBefore(csr.modifiedAt),
    serial: deriveSerial(
      plan.instanceId,
      profile.id,
      csr.text,
      csr.modifiedAt.toISOString(),
      authority.certificatePem,
    ),
  });

/** A CSR that a machine has uploaded to its folder in the zone store. */
export interface MachineCsr {
  readonly profile: CertificateProfile;
  readonly csr: StoredObject;
}

interface Machine {
  readonly bucket: string;
  readonly instanceId: string;
  readonly keys: ReturnType<typeof zoneStoreKeysOfMachine>;
}

/**
 * Reads a machine's uploaded CSRs for the given certificate profiles.
 *
 * @param optional profiles that the machine is allowed, but not required, to request
 * @throws {NotYet} listing the required CSRs that are still missing
 */
async function readRequests(
  s3: S3Client,
  { bucket, instanceId, keys }: Machine,
  profiles: readonly CertificateProfile[],
  { pollMs, signal }: { readonly pollMs: number; readonly signal: AbortSignal },
  optional: readonly CertificateProfile[] = [],
): Promise<MachineCsr[]> {
  // List once instead of reading each key, because this is polled many times while a machine boots.
  const versions = await listObjectVersions(s3, bucket, `${keys.prefix}csr/`, signal);
  const existing = new Set(versions.map(({ key }) => key));
  const missing = profiles.filter(({ id }) => !existing.has(keys.request(id))).map(({ id }) => id);
  const advice =
    existing.size === 0 && !isExternalHostId(instanceId)
      ? `; if it never reports, see "zonewright node console ZONE ${instanceId}"`
      : '';
  const notYet = (ids: readonly string[]) =>
    new NotYet(
      `waiting for the signing requests ${ids.join(', ')} of instance "${instanceId}"${advice}`,
      pollMs,
      {
        missing: ids,
      },
    );
  if (missing.length > 0) throw notYet(missing);
  const read = await Promise.all(
    [...profiles, ...optional].map(async (profile) => {
      const key = keys.request(profile.id);
      const csr = existing.has(key) ? await readObject(s3, { bucket, key }, signal, 16_384) : undefined;
      if (csr === undefined && !optional.includes(profile)) throw notYet([profile.id]);
      return csr ? [{ profile, csr }] : [];
    }),
  );
  return read.flat();
}
