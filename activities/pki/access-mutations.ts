import { GetCallerIdentityCommand, type STSClient } from '@aws-sdk/client-sts';
import type { HttpRequest } from '@smithy/types';
import { Context } from '@temporalio/activity';
import {
  accessRequestSchema,
  rbacGroupForAccessLevel,
  accessAuditRecordKey,
  accessRequestSignedText,
  IDENTITY_PROOF_HEADER,
  type AccessRequest,
  type UserAccessCertificates,
  type AccessAuditRecord,
  type AccessUsers,
} from '../../domain/access.ts';
import { DAY, HOUR } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { parse } from '../../domain/input/parse.ts';
import type { AuthorityId } from '../../domain/pki/authorities.ts';
import { certificateAuthoritiesFolder } from '../../domain/zone/steps/access-steps.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { isAlreadyExists } from '../cloud/aws/errors.ts';
import { putObject } from '../cloud/store/objects.ts';
import { asActivity } from '../runtime/failures.ts';
import { loadCaKeyPair } from './authority-store.ts';
import { deriveSerial } from './authority.ts';
import { backdatedNotBefore } from './certificate.ts';
import { signPublicKey, requireStrongKey } from './sign-request.ts';
import { signSshCertificate, sshPublicKey } from './ssh-certificate.ts';

/** The activity that issues credentials to users. It takes no zone lock, so it works while an operation is running. */
export const accessMutations = (
  clients: Pick<WorkerAwsClients, 's3' | 'kms' | 'sts'>,
  { bucket, people = {} }: { readonly bucket: string; readonly people?: AccessUsers | undefined },
) => ({
  /**
   * Verifies the user's AWS identity, issues Kubernetes and SSH certificates valid for one hour, and writes an audit
   * record. A retry returns and records the same certificates.
   */
  'access.grant': asActivity('grant access', async (raw: AccessRequest): Promise<UserAccessCertificates> => {
    const request = parse(accessRequestSchema, raw, 'the request for access to the zone');
    const { info, cancellationSignal: signal } = Context.current();
    const aws = await callerOf(clients.sts, request, signal);
    const [person, { may } = { may: undefined }] =
      Object.entries(people).find(([, one]) => one.aws === aws) ?? [];
    if (person === undefined || may === undefined)
      throw new ZonewrightError(
        'GateFailed',
        `Cannot grant "${aws}" access to zone "${request.zone}": it is not listed under "people" in the context of the pki workers`,
      );
    const { zone, publicKey } = request;
    const issuedAt = new Date(info.scheduledTimestampMs);
    const record: AccessAuditRecord = {
      format: 1,
      zone,
      person,
      may,
      aws,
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
  }),
});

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
  const ssh = { of: 'person', publicKey, keyId: person, principals: [may], from: notBefore, to } as const;
  return {
    person,
    may,
    expiresAt,
    certificate: signPublicKey(key, { profile, authority: kubernetes, notBefore, serial }),
    authority: kubernetes.certificatePem,
    sshCertificate: signSshCertificate(ssh, sshPeople),
    sshAuthority: sshPublicKey(sshHosts.certificatePem),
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

// A user proves their identity by signing an STS GetCallerIdentity request, which the pki worker then sends to STS.

/** Only these headers are forwarded to STS, so a request cannot be used to call another action or host. */
const FORWARDED_HEADERS = new Set([
  'authorization',
  'host',
  'content-type',
  'x-amz-date',
  'x-amz-security-token',
  'x-amz-content-sha256',
  'amz-sdk-invocation-id',
  'amz-sdk-request',
  'x-amz-user-agent',
  IDENTITY_PROOF_HEADER,
]);

/**
 * Returns the ARN of the principal that signed an access request.
 *
 * @throws {ZonewrightError} `GateFailed` if it was signed for another zone or key. Errors from STS are passed on.
 */
async function callerOf(
  sts: STSClient,
  { proof, ...request }: AccessRequest,
  signal: AbortSignal,
): Promise<string> {
  const signed = /SignedHeaders=([^,\s]+)/.exec(proof['authorization'] ?? '')?.[1]?.split(';') ?? [];
  if (
    !signed.includes(IDENTITY_PROOF_HEADER) ||
    proof[IDENTITY_PROOF_HEADER] !== sha256Hex(accessRequestSignedText(request))
  )
    throw new ZonewrightError(
      'GateFailed',
      `Cannot grant access to zone "${request.zone}": the request was not signed for this zone and key`,
    );
  const command = new GetCallerIdentityCommand({});
  const headers = Object.fromEntries(Object.entries(proof).filter(([name]) => FORWARDED_HEADERS.has(name)));
  command.middlewareStack.add(
    (next) => (args) => {
      // Replace the worker's own signature with the user's.
      const sent = args.request as HttpRequest;
      sent.headers = { 'content-length': sent.headers['content-length'] ?? '', ...headers };
      return next(args);
    },
    { name: 'asSigned', step: 'deserialize', priority: 'low' },
  );
  const { Arn = '' } = await sts.send(command, { abortSignal: signal });
  return Arn;
}
