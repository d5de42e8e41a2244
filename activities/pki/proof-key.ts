/** The key pair with which clients hide their signed STS requests from Temporal. The pki workers share it. */
import { constants, createDecipheriv, generateKeyPair, privateDecrypt } from 'node:crypto';
import { promisify } from 'node:util';
import { z } from 'zod';
import { signedHeadersSchema, type SignedHeaders } from '../../domain/access.ts';
import {
  expiryOfSpentProof,
  PROOF_PRIVATE_KEY,
  PROOF_PUBLIC_KEY,
  PROOFS_FOLDER,
} from '../../domain/approvals/proof-store.ts';
import type { SealedProof } from '../../domain/approvals/proof.ts';
import { HOUR } from '../../domain/durations.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { parseStoredJsonText } from '../../domain/store/formats.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { cloudErrorCode, isAlreadyExists } from '../cloud/aws/errors.ts';
import { deleteS3ObjectVersions, listObjectVersions, putObject, readObject } from '../cloud/store/objects.ts';
import {
  decryptWithKmsDataKey,
  encryptWithKmsDataKey,
  sealCreatingFirstKey,
} from '../cloud/store/sealing.ts';
import { encryptionContextOf } from './authority-store.ts';
import { kmsEncryptedTextSchema } from '../../connections/backups/sealed-text.ts';

type Clients = Pick<WorkerAwsClients, 's3' | 'kms'>;

export interface ProofKeyPair {
  readonly publicKey: string;
  readonly privateKey: string;
}

export const storedProofKeySchema = z.strictObject({
  format: z.literal(1),
  publicKey: z.string(),
  key: kmsEncryptedTextSchema,
});

async function readStoredKey({ s3 }: Clients, bucket: string, signal: AbortSignal) {
  const object = await readObject(s3, { bucket, key: PROOF_PRIVATE_KEY }, signal);
  return object && parseStoredJsonText(storedProofKeySchema, object.text, `"${bucket}/${PROOF_PRIVATE_KEY}"`);
}

/** Returns the stored key, and creates it on first use. If workers race, all of them use the first one written. */
async function ensureStoredKey(
  clients: Clients,
  bucket: string,
  signal: AbortSignal,
): Promise<z.output<typeof storedProofKeySchema>> {
  const existing = await readStoredKey(clients, bucket, signal);
  if (existing !== undefined) return existing;
  const { publicKey, privateKey } = await promisify(generateKeyPair)('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const name = { bucket, key: PROOF_PRIVATE_KEY };
  const seal = () => encryptWithKmsDataKey(clients.kms, privateKey, encryptionContextOf(name), signal);
  const key = await sealCreatingFirstKey(clients, bucket, seal, signal);
  const created = { format: 1, publicKey, key } as const;
  try {
    await putObject(clients.s3, name, JSON.stringify(created), { ifNew: true }, { signal });
    return created;
  } catch (error) {
    const winner = isAlreadyExists(error) ? await readStoredKey(clients, bucket, signal) : undefined;
    if (winner === undefined) throw error;
    return winner;
  }
}

/** @throws {ZonewrightError} `CloudRefused` if the KMS key that encrypted the private key is unusable */
export async function loadProofKey(
  clients: Clients,
  bucket: string,
  signal: AbortSignal,
): Promise<ProofKeyPair> {
  const { publicKey, key } = await ensureStoredKey(clients, bucket, signal);
  const place = encryptionContextOf({ bucket, key: PROOF_PRIVATE_KEY });
  try {
    return { publicKey, privateKey: await decryptWithKmsDataKey(clients.kms, key, place, signal) };
  } catch (cause) {
    if (!(cause instanceof ZonewrightError) && cloudErrorCode(cause) !== 'AccessDenied') throw cause;
    throw new ZonewrightError(
      'CloudRefused',
      `Cannot open "${place}"; if its KMS key was replaced, delete this object to get a new one. ${reasonOf(cause)}`,
    );
  }
}

/** Returns undefined if the proof was encrypted for another key, was altered, or does not hold headers. */
export function openSealedHeaders(
  { privateKey }: ProofKeyPair,
  sealed: SealedProof,
): SignedHeaders | undefined {
  const bytes = (text: string): Buffer => Buffer.from(text, 'base64');
  try {
    const key = privateDecrypt(
      { key: privateKey, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' },
      bytes(sealed.wrappedKey),
    );
    const decipher = createDecipheriv('aes-256-gcm', key, bytes(sealed.nonce), { authTagLength: 16 });
    decipher.setAuthTag(bytes(sealed.authTag));
    const text = Buffer.concat([decipher.update(bytes(sealed.ciphertext)), decipher.final()]).toString(
      'utf8',
    );
    return signedHeadersSchema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}

/** How long a spent proof is remembered after its expiry. STS rejects the signature long before that. */
const KEEP_SPENT_MS = HOUR;

/** Publishes the public key if proofs are wanted and withdraws it if not, and forgets spent proofs that have expired. */
export async function maintainProofStore(
  clients: Clients,
  { bucket, wantsProofs }: { readonly bucket: string; readonly wantsProofs: boolean },
  signal: AbortSignal,
): Promise<void> {
  if (wantsProofs) {
    const { publicKey } = await ensureStoredKey(clients, bucket, signal);
    const name = { bucket, key: PROOF_PUBLIC_KEY };
    const text = JSON.stringify({ format: 1, publicKey });
    if ((await readObject(clients.s3, name, signal))?.text !== text)
      await putObject(clients.s3, name, text, undefined, { signal });
  }
  const versions = await listObjectVersions(clients.s3, bucket, PROOFS_FOLDER, signal);
  const unneeded = versions.filter(({ key }) =>
    key === PROOF_PUBLIC_KEY ? !wantsProofs : expiryOfSpentProof(key) < Date.now() - KEEP_SPENT_MS,
  );
  await deleteS3ObjectVersions(clients.s3, bucket, unneeded, signal);
}
