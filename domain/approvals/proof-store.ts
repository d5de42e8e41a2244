/** The documents of proofs in the zone store. The pki workers write all of them. */
import { z } from 'zod';
import type { ProofClaim } from './proof.ts';

export const PROOFS_FOLDER = 'approvals/';

/** The private key that opens proofs, encrypted with KMS. All pki workers share it. */
export const PROOF_PRIVATE_KEY = `${PROOFS_FOLDER}private-key.json`;

/** The key for which clients encrypt. It exists only under an approval policy, which tells clients to sign. */
export const PROOF_PUBLIC_KEY = `${PROOFS_FOLDER}public-key.json`;
export const proofPublicKeySchema = z.strictObject({ format: z.literal(1), publicKey: z.string() });

export const SPENT_PROOFS_FOLDER = `${PROOFS_FOLDER}spent/`;

/** The name begins with the expiry, so that a listing is enough to find the markers that are no longer needed. */
export const spentProofKey = ({ expiresAt, nonce }: Pick<ProofClaim, 'expiresAt' | 'nonce'>): string =>
  `${SPENT_PROOFS_FOLDER}${Date.parse(expiresAt)}-${nonce}.json`;

/** The expiry in the name of a spent proof's marker, in epoch milliseconds. `NaN` for any other object. */
export const expiryOfSpentProof = (key: string): number =>
  key.startsWith(SPENT_PROOFS_FOLDER)
    ? Number.parseInt(key.slice(SPENT_PROOFS_FOLDER.length), 10)
    : Number.NaN;
