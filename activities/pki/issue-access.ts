/** Signs a user's certificates for one hour. The pki worker does so, or an administrator's CLI in an emergency. */
import {
  rbacGroupForAccessLevel,
  accessAuditRecordKey,
  type UserAccessCertificates,
  type AccessAuditRecord,
  type AccessGrant,
} from '../../domain/access.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import type { AuthorityId } from '../../domain/pki/authorities.ts';
import { certificateAuthoritiesFolder } from '../../domain/zone/steps/access-steps.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { isAlreadyExists } from '../cloud/aws/errors.ts';
import { putObject } from '../cloud/store/objects.ts';
import { loadCaKeyPair } from './authority-store.ts';
import { deriveSerial } from './authority.ts';
import { backdatedNotBefore } from './certificate.ts';
import { signPublicKey, requireStrongKey } from './sign-request.ts';
import { signSshCertificate, sshPublicKey } from './ssh-certificate.ts';

/** Returns the certificates only after their audit record is stored. */
export async function issueAccess(
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  bucket: string,
  { zone, publicKey, person, may, aws, issuedAt, emergency }: AccessGrant,
  signal: AbortSignal,
): Promise<UserAccessCertificates> {
  const record: AccessAuditRecord = {
    format: 1,
    zone,
    person,
    may,
    aws,
    ...(emergency !== undefined && { emergency }),
    serial: deriveSerial(zone, publicKey, issuedAt.toISOString()),
    issuedAt: issuedAt.toISOString(),
    expiresAt: new Date(issuedAt.getTime() + HOUR).toISOString(),
  };
  const open = (profile: AuthorityId) => {
    const prefix = certificateAuthoritiesFolder({ facts: { storePrefix: '' }, zone });
    return loadCaKeyPair(clients, { bucket, prefix, profile }, signal);
  };
  const authorities = await Promise.all([open('kubernetes'), open('ssh-people'), open('ssh-hosts')]);
  const pass = sign(record, publicKey, authorities);
  await writeAuditRecord(clients.s3, bucket, record, signal);
  return pass;
}

type Authority = Awaited<ReturnType<typeof loadCaKeyPair>>;

function sign(
  { person, may, serial, issuedAt, expiresAt }: AccessAuditRecord,
  publicKey: string,
  [kubernetes, sshPeople, sshHosts]: readonly [Authority, Authority, Authority],
): UserAccessCertificates {
  const notBefore = backdatedNotBefore(new Date(issuedAt));
  const to = new Date(expiresAt);
  const profile = {
    id: person,
    commonName: person,
    organization: rbacGroupForAccessLevel(may),
    dnsNames: [],
    ipAddresses: [],
    usages: ['client'],
    lifetimeDays: (to.getTime() - notBefore.getTime()) / DAY,
  } as const;
  const key = requireStrongKey(publicKey, person);
  const [, otherHostCa] = sshHosts.trusted;
  const ssh = { of: 'person', publicKey, keyId: person, principals: [may], from: notBefore, to } as const;
  return {
    person,
    may,
    expiresAt,
    certificate: signPublicKey(key, { profile, authority: kubernetes, notBefore, serial }),
    authority: kubernetes.trusted.join(''),
    sshCertificate: signSshCertificate(ssh, sshPeople),
    sshAuthority: sshPublicKey(sshHosts.certificatePem),
    ...(otherHostCa !== undefined && { otherSshAuthority: sshPublicKey(otherHostCa) }),
  };
}

async function writeAuditRecord(
  s3: WorkerAwsClients['s3'],
  bucket: string,
  record: AccessAuditRecord,
  signal: AbortSignal,
): Promise<void> {
  const name = { bucket, key: accessAuditRecordKey(record.zone, record) };
  try {
    await putObject(s3, name, JSON.stringify(record), { ifNew: true }, { signal });
  } catch (error) {
    if (!isAlreadyExists(error)) throw error;
  }
}
