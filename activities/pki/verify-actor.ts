/** Checks the proof of a start input or control message. `domain/approvals/proof.ts` defines proofs. */
import { Context } from '@temporalio/activity';
import { personWithArn, type AccessUsers } from '../../domain/access.ts';
import { spentProofKey } from '../../domain/approvals/proof-store.ts';
import {
  claimProblem,
  claimSignedText,
  proofSchema,
  type ActorVerification,
  type ProofClaim,
  type VerifyActorInput,
} from '../../domain/approvals/proof.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { putS3DocumentIfAbsent } from '../cloud/store/objects.ts';
import { loadProofKey, openSealedHeaders } from './proof-key.ts';
import { askStsForSigner, isBoundToText } from './sts-identity.ts';

export interface VerifierSettings {
  readonly bucket: string;
  readonly environment: string;
  readonly people: AccessUsers;
}

const refused = (reason: string): ActorVerification => ({ verified: false, reason });

export async function verifyActor(
  clients: Pick<WorkerAwsClients, 's3' | 'kms' | 'sts'>,
  { bucket, environment, people }: VerifierSettings,
  { proof: received, subject, message }: VerifyActorInput,
): Promise<ActorVerification> {
  const { info, cancellationSignal: signal } = Context.current();
  const { data: proof } = proofSchema.safeParse(received);
  if (proof === undefined) return refused('the signed request is malformed');
  const { claim } = proof;
  // The time of the first attempt, so that every retry gives the same answer.
  const problem = claimProblem(claim, { ...subject, environment }, info.scheduledTimestampMs);
  if (problem !== undefined) return refused(problem);
  const headers = openSealedHeaders(await loadProofKey(clients, bucket, signal), proof.sealed);
  if (headers === undefined)
    return refused("the signed request was altered, or was not encrypted for this environment's pki workers");
  if (!isBoundToText(headers, claimSignedText(claim)))
    return refused('the signature does not cover the claim of the request');
  const signer = await askStsForSigner(clients.sts, headers, signal);
  if ('rejection' in signer) return refused(signer.rejection);
  const { aws } = signer;
  const listed = personWithArn(people, aws);
  if (listed === undefined)
    return refused(`"${aws}" is not listed under "people" in the context of the pki workers`);
  if (!(await spend(clients.s3, bucket, claim, { runId: info.workflowExecution?.runId, message })))
    return refused('the signed request has already been used');
  const { slackUser } = claim;
  return { verified: true, person: listed.person, aws, ...(slackUser === undefined ? {} : { slackUser }) };
}

/** Marks a proof as used. Returns false if another message has used it; a retry for the same message succeeds. */
async function spend(
  s3: WorkerAwsClients['s3'],
  bucket: string,
  claim: ProofClaim,
  usedBy: { readonly runId: string | undefined; readonly message: string },
): Promise<boolean> {
  const marker = { format: 1, workflowId: claim.workflowId, ...usedBy };
  try {
    await putS3DocumentIfAbsent(s3, { bucket, key: spentProofKey(claim) }, marker);
    return true;
  } catch (error) {
    if (error instanceof ZonewrightError && error.type === 'Conflict') return false;
    throw error;
  }
}
