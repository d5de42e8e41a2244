/** Makes proofs of the user's AWS identity. `domain/approvals/proof.ts` defines them, and the pki worker checks them. */
import { constants, createCipheriv, publicEncrypt, randomBytes } from 'node:crypto';
import { GetCallerIdentityCommand, type STSClient } from '@aws-sdk/client-sts';
import type { HttpRequest } from '@smithy/types';
import type { Client } from '@temporalio/client';
import { IDENTITY_PROOF_HEADER, type SignedHeaders } from '../domain/access.ts';
import { PROOF_PUBLIC_KEY, proofPublicKeySchema } from '../domain/approvals/proof-store.ts';
import {
  claimSignedText,
  PROOF_LIFETIME_MS,
  type Proof,
  type ProofClaim,
  type ProofSubject,
  type SealedProof,
} from '../domain/approvals/proof.ts';
import { reasonOf } from '../domain/failures/failure.ts';
import { sha256Hex } from '../domain/hash.ts';
import { withAws, type AwsClients } from './aws.ts';
import { contextOfClient } from './client-context.ts';
import { readDocument } from './zone-store.ts';

export interface Signing {
  readonly proof?: Proof;
  /** Why there is no proof, if the environment might want one. */
  readonly problem?: string;
}

/**
 * Signs with the AWS identity of the client's context, if the environment has an approval policy. It never throws: a
 * user who cannot sign sends the message unsigned, and the operation decides what an unsigned message may do.
 */
export async function trySign(client: Client, subject: ProofSubject): Promise<Signing> {
  const context = contextOfClient(client);
  if (context === undefined) return {};
  try {
    return await withAws(context, async (aws) => {
      const publicKey = await readProofPublicKey(aws, context.store.bucket);
      if (publicKey === undefined) return { problem: `no pki worker has published "${PROOF_PUBLIC_KEY}"` };
      return { proof: await signClaim(aws.sts, publicKey, newClaim(context.environment.name, subject)) };
    });
  } catch (error) {
    return { problem: reasonOf(error) };
  }
}

/** Returns undefined if the pki workers have no approval policy. */
export async function readProofPublicKey(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
): Promise<string | undefined> {
  const object = { bucket, key: PROOF_PUBLIC_KEY };
  return (await readDocument(aws, object, proofPublicKeySchema, 'public key'))?.publicKey;
}

export const newClaim = (environment: string, subject: ProofSubject): ProofClaim => ({
  ...subject,
  environment,
  nonce: randomBytes(16).toString('hex'),
  expiresAt: new Date(Date.now() + PROOF_LIFETIME_MS).toISOString(),
});

export async function signClaim(sts: STSClient, publicKey: string, claim: ProofClaim): Promise<Proof> {
  return { claim, sealed: sealHeaders(publicKey, await signStsRequest(sts, claimSignedText(claim))) };
}

/**
 * Signs an STS GetCallerIdentity request that is bound to a text, without sending it, and returns its headers. They
 * include the session token, so seal them before they go to Temporal.
 */
export async function signStsRequest(sts: STSClient, text: string): Promise<SignedHeaders> {
  const command = new GetCallerIdentityCommand({});
  let signed: SignedHeaders = {};
  command.middlewareStack.add(
    (next) => (args) => {
      (args.request as HttpRequest).headers[IDENTITY_PROOF_HEADER] = sha256Hex(text);
      return next(args);
    },
    { name: 'bindToText', step: 'build' },
  );
  command.middlewareStack.add(
    () => (args) => {
      signed = (args.request as HttpRequest).headers;
      return Promise.resolve({ response: undefined, output: { $metadata: {} } });
    },
    { name: 'captureHeaders', step: 'deserialize', priority: 'high' },
  );
  await sts.send(command);
  return signed;
}

/** Encrypts signed headers so that only the pki workers can read them. */
export function sealHeaders(publicKey: string, headers: SignedHeaders): SealedProof {
  const key = randomBytes(32);
  const nonce = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const ciphertext = Buffer.concat([cipher.update(JSON.stringify(headers), 'utf8'), cipher.final()]);
  const wrappedKey = publicEncrypt(
    { key: publicKey, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' },
    key,
  );
  return {
    wrappedKey: wrappedKey.toString('base64'),
    nonce: nonce.toString('base64'),
    authTag: cipher.getAuthTag().toString('base64'),
    ciphertext: ciphertext.toString('base64'),
  };
}
