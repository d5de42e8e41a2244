/**
 * A proof tells an operation who sent a start input or a control message. The client signs an STS GetCallerIdentity
 * request over the digest of a claim, and encrypts it for the pki worker. The activity `actor.verify` checks it.
 */
import { z } from 'zod';
import { MINUTE } from '../durations.ts';
import { canonicalJson, sha256Hex } from '../hash.ts';

/** How long a proof is valid. STS itself accepts a signed request for 15 minutes. */
export const PROOF_LIFETIME_MS = 10 * MINUTE;

const PROOF_ACTIONS = ['start', 'pause', 'resume', 'abort', 'decide'] as const;
export type ProofAction = (typeof PROOF_ACTIONS)[number];

const text = z.string().max(1_000);

/** What the signer asks for. The signature covers every field. */
const proofClaimSchema = z.strictObject({
  environment: text,
  workflowId: text,
  /** The id of the operation's first run. Absent in a start, which has no run yet. */
  run: text.optional(),
  type: text,
  action: z.enum(PROOF_ACTIONS),
  /** The question that is answered. The id of an approval question contains a hash of the plan and the run. */
  question: text.optional(),
  choice: text.optional(),
  /** The hash of the plan that a start approves. */
  plan: text.optional(),
  /** SHA-256 of the start input or the control message, without its proof. */
  digest: text,
  /** The id of the Slack user for whom the signer vouches. */
  slackUser: text.optional(),
  nonce: z.string().regex(/^[\da-f]{32}$/, '32 hexadecimal digits'),
  expiresAt: z.iso.datetime(),
});
export type ProofClaim = z.output<typeof proofClaimSchema>;

/** The headers of a signed STS request, encrypted with AES-256-GCM under a key that is wrapped by RSA-OAEP. */
export const sealedProofSchema = z.strictObject({
  wrappedKey: z.base64().max(1_000),
  nonce: z.base64().max(100),
  authTag: z.base64().max(100),
  ciphertext: z.base64().max(12_000),
});
export type SealedProof = z.output<typeof sealedProofSchema>;

/** The optional field `proof` of a start input or a control message. */
export const proofSchema = z.strictObject({ claim: proofClaimSchema, sealed: sealedProofSchema });
export type Proof = z.output<typeof proofSchema>;

/** The part of a claim that the client and the workflow each derive from the message. They must be equal. */
export type ProofSubject = Omit<ProofClaim, 'environment' | 'nonce' | 'expiresAt'>;

/** @param input the workflow's input exactly as it was sent, before defaults are applied. Its `proof` is ignored. */
export function startSubject(
  { workflowId, type }: { readonly workflowId: string; readonly type: string },
  input: object,
): ProofSubject {
  const { proof: _proof, ...signed } = input as Record<string, unknown>;
  const { actor, approvedPlan } = signed;
  return {
    workflowId,
    type,
    action: 'start',
    plan: typeof approvedPlan === 'string' ? approvedPlan : undefined,
    digest: sha256Hex(canonicalJson(signed)),
    slackUser: slackUserOf(actor),
  };
}

export interface SignedControlFields {
  readonly actor?: string | undefined;
  readonly actorName?: string | undefined;
  readonly reason?: string | undefined;
  readonly question?: string | undefined;
  readonly choice?: string | undefined;
}

/** `run` is the id of the operation's first run, so that a proof stays valid across Continue-As-New. */
export function controlSubject(
  { workflowId, run, type }: { readonly workflowId: string; readonly run: string; readonly type: string },
  action: Exclude<ProofAction, 'start'>,
  { actor, actorName, reason = '', question, choice }: SignedControlFields,
): ProofSubject {
  return {
    workflowId,
    run,
    type,
    action,
    question,
    choice,
    digest: sha256Hex(canonicalJson({ actor, actorName, reason, question, choice })),
    slackUser: slackUserOf(actor),
  };
}

const slackUserOf = (actor: unknown): string | undefined =>
  typeof actor === 'string' ? /^slack:(.+)$/.exec(actor)?.[1] : undefined;

/** The text that the signed STS request is bound to. Its first line cannot be the zone of an access request. */
export const claimSignedText = (claim: ProofClaim): string => `claim\n${canonicalJson(claim)}`;

/** How far the signer's clock may be ahead. */
const CLOCK_SKEW_MS = 5 * MINUTE;

/** The fields that a claim must match, with their names in a refusal. The digest is last, as it says the least. */
const BOUND_FIELDS: Readonly<Record<keyof ProofSubject | 'environment', string>> = {
  environment: 'environment',
  workflowId: 'operation',
  run: 'run of the operation',
  type: 'type of operation',
  action: 'action',
  question: 'question',
  choice: 'answer',
  plan: 'plan',
  slackUser: 'Slack user',
  digest: 'message',
};

/** Says why a claim does not apply to this subject at this time. Returns undefined if it does. */
export function claimProblem(
  claim: ProofClaim,
  expected: ProofSubject & Pick<ProofClaim, 'environment'>,
  now: number,
): string | undefined {
  const fields = Object.keys(BOUND_FIELDS) as (keyof typeof BOUND_FIELDS)[];
  const different = fields.find((field) => claim[field] !== expected[field]);
  if (different !== undefined) return `the request was signed for another ${BOUND_FIELDS[different]}`;
  const remainingMs = Date.parse(claim.expiresAt) - now;
  if (remainingMs <= 0) return `the signed request expired at ${claim.expiresAt}; send the request again`;
  if (remainingMs > PROOF_LIFETIME_MS + CLOCK_SKEW_MS)
    return `the signed request is valid until ${claim.expiresAt}, which is too long; check the sender's clock`;
  return undefined;
}

/** The input of the activity `actor.verify`, which runs on the pki task queue. */
export interface VerifyActorInput {
  /** The `proof` field as it was received. */
  readonly proof: unknown;
  /** What the workflow was asked to do, from `startSubject` or `controlSubject`. */
  readonly subject: ProofSubject;
  /** Identifies the message within the run: `start`, an update id, or a signal's number. A proof serves one message. */
  readonly message: string;
}

export interface VerifiedSigner {
  readonly verified: true;
  /** The signer's name under `people`. */
  readonly person: string;
  readonly aws: string;
  /** The Slack user for whom the signer vouches. The policy decides whether this signer may do so. */
  readonly slackUser?: string;
}

/** The result of `actor.verify`. A bad proof is a result; the activity fails only if it cannot check the proof. */
export type ActorVerification = VerifiedSigner | { readonly verified: false; readonly reason: string };

/** An operation under an approval policy sets this memo field to `true`. Clients sign controls only if it is set. */
export const WANTS_PROOFS_MEMO = 'wantsProofs';
