/** User access to zones: identities, permission levels, and the short-lived certificates (a "pass") that users get. */
import { z } from 'zod';
import { sealedProofSchema } from './approvals/proof.ts';
import { canonicalRoleArn, roleOfSession, isRoleArn } from './aws/identities.ts';

/**
 * Permission levels, each named after the ClusterRole that it grants. `cluster-admin` also gets a shell on machines.
 */
export const ACCESS_LEVELS = ['cluster-admin', 'edit', 'view'] as const;
export type AccessLevel = (typeof ACCESS_LEVELS)[number];

/** Returns the Kubernetes group for a user's client certificate. The group is bound to the level's ClusterRole. */
export const rbacGroupForAccessLevel = (may: AccessLevel): string => `zonewright:${may}`;

export const accessUsersSchema = z.record(
  z.string().regex(/^[\w.@+-]{1,64}$/, 'a name of at most 64 letters, digits and ".@+-_"'),
  z.strictObject({
    aws: z
      .string()
      .regex(/^arn:[\w-]+:(iam|sts)::\d{12}:[^*?\s]+$/, 'the ARN that "aws sts get-caller-identity" prints')
      .meta({
        description:
          'The ARN of the user, as "aws sts get-caller-identity" prints it, or the ARN of an IAM role, whose sessions then count as one user. Wildcards are not allowed.',
      }),
    may: z.enum([...ACCESS_LEVELS, 'none']).meta({
      description:
        'The Kubernetes ClusterRole that the user gets. Only "cluster-admin" can also open a shell on machines. With "none", as for a pipeline, the user may do only what a rule under "approvals" allows.',
    }),
  }),
);
export type AccessUsers = z.output<typeof accessUsersSchema>;

export type PersonAccess = AccessUsers[string]['may'];

/** An entry for a session comes before the entry for its role. */
export function personWithArn(
  people: AccessUsers,
  aws: string,
): { readonly person: string; readonly may: PersonAccess } | undefined {
  const entries = Object.entries(people);
  const role = canonicalRoleArn(roleOfSession(aws) ?? aws);
  const found =
    entries.find(([, one]) => one.aws === aws) ??
    entries.find(([, one]) => isRoleArn(one.aws) && canonicalRoleArn(one.aws) === role);
  return found && { person: found[0], may: found[1].may };
}

/** The headers of a signed STS `GetCallerIdentity` request. Sending it to STS reveals who signed it. */
export const signedHeadersSchema = z.record(
  z.string().max(100),
  z
    .string()
    .max(4_000)
    .regex(/^[ -~]*$/, 'printable ASCII characters'),
);
export type SignedHeaders = z.output<typeof signedHeadersSchema>;

/** The signed header that binds an STS request to one purpose, such as one zone and one public key. */
export const IDENTITY_PROOF_HEADER = 'x-zonewright-proves';

export const accessRequestSchema = z.strictObject({
  zone: z.string().regex(/^zone\d\d$/, 'the name of a zone, e.g. "zone03"'),
  /** The user's RSA public key, in PEM format. The private key stays with the user. */
  publicKey: z.string().max(2_000),
  /**
   * A signed STS request, whose signature covers the zone and the public key so that it cannot be reused for another
   * key. It is encrypted for the pki workers, unless they have no key.
   */
  proof: z.union([sealedProofSchema, signedHeadersSchema]),
});
export type AccessRequest = z.output<typeof accessRequestSchema>;

/** The input with which `LetIn` describes an ARN and grants nothing. */
export const describeActorRequest = (aws: string, zone = 'zone00'): AccessRequest => ({
  zone,
  publicKey: '',
  proof: { describe: aws },
});

export const arnToDescribe = ({ proof }: AccessRequest): string | undefined =>
  'describe' in proof ? proof['describe'] : undefined;

/** What the pki workers know about an ARN, and how to encrypt a proof for them. */
export interface ActorDescription {
  /** The name under `people`. Absent if the ARN is not listed. */
  readonly person?: string;
  readonly may?: AccessLevel;
  /** What the approval policy allows this person. Absent without a policy. */
  readonly permissions?: readonly string[];
  /** The key for which to encrypt proofs, in PEM format. */
  readonly publicKey?: string;
  /** Why there is no `publicKey`. */
  readonly keyProblem?: string;
}

/** Who a user is in an environment, as `context login` reports it. */
export interface Login {
  readonly context: string;
  readonly environment: string;
  /** The ARN of the user's AWS identity. */
  readonly aws: string;
  /** When the AWS credentials expire. Absent if they do not, or if their source does not say. */
  readonly expiresAt?: string;
  /** The user's name under `people`; null if the ARN is not listed. Absent if the pki workers could not be asked. */
  readonly person?: string | null;
  /** The user's Kubernetes role in zones, if they have one. */
  readonly may?: AccessLevel;
  /** What the approval policy allows the user. Absent without a policy. */
  readonly permissions?: readonly string[];
  /** Problems that keep the user from being verified. */
  readonly warnings: readonly string[];
}

/** The text that the signed STS request is bound to. */
export const accessRequestSignedText = ({ zone, publicKey }: Omit<AccessRequest, 'proof'>): string =>
  `${zone}\n${publicKey}`;

/** Certificates for the requested public key, which give a user access to a zone for one hour. None is secret. */
export interface UserAccessCertificates {
  readonly person: string;
  readonly may: AccessLevel;
  /** When the certificates expire, in ISO 8601 format. */
  readonly expiresAt: string;
  /** The client certificate for the API server, and the CA that verifies the server, in PEM format. */
  readonly certificate: string;
  readonly authority: string;
  /** The SSH user certificate, and the CA that verifies host keys, each as one line in OpenSSH format. */
  readonly sshCertificate: string;
  readonly sshAuthority: string;
  /** A second CA that verifies host keys, while that CA is rotated. */
  readonly otherSshAuthority?: string;
}

/** The audit record of access certificates issued to a user. It is written before the user receives them. */
export interface AccessAuditRecord extends Pick<UserAccessCertificates, 'person' | 'may' | 'expiresAt'> {
  readonly format: 1;
  readonly zone: string;
  readonly aws: string;
  readonly serial: string;
  readonly issuedAt: string;
  /** Set if an administrator has signed the certificates: why the control plane could not. */
  readonly emergency?: string;
}

export interface AccessGrant extends Pick<
  AccessAuditRecord,
  'zone' | 'person' | 'may' | 'aws' | 'emergency'
> {
  readonly publicKey: string;
  readonly issuedAt: Date;
}

export const accessAuditRecordKey = (
  zone: string,
  { issuedAt, serial }: Pick<AccessAuditRecord, 'issuedAt' | 'serial'>,
) => `zones/${zone}/access/${issuedAt}-${serial}.json`;
