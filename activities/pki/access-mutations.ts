import { Context } from '@temporalio/activity';
import {
  accessRequestSchema,
  accessRequestSignedText,
  personWithArn,
  type ActorDescription,
  type AccessRequest,
  type UserAccessCertificates,
  type AccessUsers,
} from '../../domain/access.ts';
import { describePermissions, isConfinedUser } from '../../domain/approvals/permissions.ts';
import type { ApprovalPolicy } from '../../domain/approvals/policy.ts';
import { PROOF_PRIVATE_KEY } from '../../domain/approvals/proof-store.ts';
import { sealedProofSchema, type VerifyActorInput } from '../../domain/approvals/proof.ts';
import { FAILURES, ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { fromCloudError } from '../cloud/aws/errors.ts';
import { asActivity } from '../runtime/failures.ts';
import { loadProofKey, openSealedHeaders } from './proof-key.ts';
import { askStsForSigner, isBoundToText } from './sts-identity.ts';
import { verifyActor } from './verify-actor.ts';
import { issueAccess } from './issue-access.ts';

type Clients = Pick<WorkerAwsClients, 's3' | 'kms' | 'sts'>;

export interface AccessSettings {
  readonly bucket: string;
  /** The name of the environment. Without it, no proof is accepted. */
  readonly environment?: string;
  readonly people?: AccessUsers | undefined;
  readonly approvals?: ApprovalPolicy | undefined;
}

/** The activities that identify users. They take no zone lock, so they work while an operation is running. */
export const accessMutations = (
  clients: Clients,
  { bucket, environment = '', people = {}, approvals }: AccessSettings,
) => ({
  /** Checks who signed a start input or a control message, and spends the proof. */
  'actor.verify': asActivity('verify a signed request', (input: VerifyActorInput) =>
    verifyActor(clients, { bucket, environment, people }, input),
  ),

  /** Says what an ARN may do, and returns the public key for proofs. Creates that key on first use. */
  'actor.describe': asActivity(
    'describe a user',
    async ({ aws }: { readonly aws: string }): Promise<ActorDescription> => {
      const listed = personWithArn(people, aws);
      return {
        ...(listed && { person: listed.person }),
        ...(listed && listed.may !== 'none' && { may: listed.may }),
        ...(approvals && { permissions: describePermissions(approvals, listed?.person ?? aws) }),
        ...(await describeProofKey(clients, bucket)),
      };
    },
  ),

  /**
   * Verifies the user's AWS identity, issues Kubernetes and SSH certificates valid for one hour, and writes an audit
   * record. A retry returns and records the same certificates.
   */
  'access.grant': asActivity('grant access', async (raw: AccessRequest): Promise<UserAccessCertificates> => {
    const request = parse(accessRequestSchema, raw, 'the request for access to the zone');
    const { info, cancellationSignal: signal } = Context.current();
    const aws = await callerOf(clients, bucket, request, signal);
    const listed = personWithArn(people, aws);
    if (listed === undefined)
      throw new ZonewrightError(
        'GateFailed',
        `Cannot grant "${aws}" access to zone "${request.zone}": it is not listed under "people" in the context of the pki workers`,
      );
    const { person, may } = listed;
    if (may === 'none')
      throw new ZonewrightError(
        'GateFailed',
        `Cannot grant ${person} access to zone "${request.zone}": the entry under "people" has "may: none"`,
      );
    if (isConfinedUser(approvals, listed))
      throw new ZonewrightError(
        'GateFailed',
        `Cannot grant ${listed.person} access to zone "${request.zone}": the approval policy confines this user to some services, but "view" covers every namespace`,
      );
    const { zone, publicKey } = request;
    const issuedAt = new Date(info.scheduledTimestampMs);
    return issueAccess(clients, bucket, { zone, publicKey, person, may, aws, issuedAt }, signal);
  }),
});

/**
 * Returns the ARN of the principal that signed an access request.
 *
 * @throws {ZonewrightError} `GateFailed` if it was signed for another zone or key, or if STS rejects it
 */
async function callerOf(
  clients: Clients,
  bucket: string,
  { proof, ...request }: AccessRequest,
  signal: AbortSignal,
): Promise<string> {
  const refusal = (reason: string): ZonewrightError =>
    new ZonewrightError('GateFailed', `Cannot grant access to zone "${request.zone}": ${reason}`);
  const { data: sealed } = sealedProofSchema.safeParse(proof);
  const headers = sealed ? openSealedHeaders(await loadProofKey(clients, bucket, signal), sealed) : proof;
  if (headers === undefined || !isBoundToText(headers, accessRequestSignedText(request)))
    throw refusal('the request was not signed for this zone and key');
  const signer = await askStsForSigner(clients.sts, headers, signal);
  if ('rejection' in signer) throw refusal(signer.rejection);
  return signer.aws;
}

/** Returns the public key for proofs, or why the worker cannot use it. Errors that a retry might fix are thrown. */
async function describeProofKey(clients: Clients, bucket: string): Promise<ActorDescription> {
  try {
    const { publicKey } = await loadProofKey(clients, bucket, Context.current().cancellationSignal);
    return { publicKey };
  } catch (error) {
    const known =
      error instanceof ZonewrightError ? error : fromCloudError(`use "${PROOF_PRIVATE_KEY}"`, error);
    if (known === undefined || FAILURES[known.type].retryable) throw error;
    return { keyProblem: known.message };
  }
}
