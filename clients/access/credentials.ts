/** A user's credentials for a zone: a locally generated private key, and the certificates signed for it. */
import { generateKeyPair } from 'node:crypto';
import { promisify } from 'node:util';
import type { STSClient } from '@aws-sdk/client-sts';
import { WorkflowFailedError, type Client } from '@temporalio/client';
import { withAws } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { noPollerError } from '../../connections/pollers.ts';
import { sealHeaders, signStsRequest } from '../../connections/proofs.ts';
import { withTemporal } from '../../connections/session.ts';
import {
  describeActorRequest,
  type ActorDescription,
  type SignedHeaders,
  accessRequestSignedText,
  type AccessRequest,
  type UserAccessCertificates,
} from '../../domain/access.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { printable } from '../../domain/text/printable.ts';
import { runQueryWorkflow } from '../../planning/zones/inspect.ts';
import { proxyRefusalIn } from '../../connections/proxy-refusal.ts';
import { loadContext } from '../../connections/contexts.ts';

export interface ZoneCredentials extends UserAccessCertificates {
  /** The user's private key in PEM format. */
  readonly privateKey: string;
}

/**
 * Requests credentials for a zone that are valid for one hour. The user is identified by the context's AWS identity.
 *
 * @throws {ClientError} if the PKI worker, which signs the certificates, denies access
 */
export async function requestZoneCredentials(zone: string): Promise<ZoneCredentials> {
  const { privateKey, publicKey } = await promisify(generateKeyPair)('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });
  const pass = await askControlPlane(zone, publicKey).catch(async (error: unknown) => {
    if ((error instanceof ClientError && error.kind === 'refused') || proxyRefusalIn(error)) throw error;
    const { signInEmergency } = await import('./emergency.ts');
    const own = await signInEmergency(loadContext(), { zone, publicKey }, error);
    if (own === undefined) throw error;
    process.stderr.write(
      'warning: the control plane does not answer, so this is emergency access; it is recorded in the bucket\n',
    );
    return own;
  });
  return { ...pass, privateKey };
}

async function askControlPlane(zone: string, publicKey: string): Promise<UserAccessCertificates> {
  const pass = await withTemporal(async ({ context, client }) => {
    const headers = await withAws(context, ({ sts }) => signIdentityProof(sts, { zone, publicKey }));
    const request: AccessRequest = { zone, publicKey, proof: await sealIfPossible(client, zone, headers) };
    return runQueryWorkflow<UserAccessCertificates>(client, 'LetIn', request).catch((error: unknown) => {
      throw error instanceof WorkflowFailedError ? accessDeniedError(error) : error;
    });
  });
  if (pass === undefined) throw noPollerError(TASK_QUEUES.pki);
  return pass;
}

function accessDeniedError(error: WorkflowFailedError): ClientError {
  let last: Error = error;
  while (last.cause instanceof Error) last = last.cause;
  return new ClientError('refused', last.message);
}

/** Signs an STS request for this zone and key. The pki worker sends it to STS to verify the user's identity. */
export const signIdentityProof = (
  sts: STSClient,
  request: Omit<AccessRequest, 'proof'>,
): Promise<SignedHeaders> => signStsRequest(sts, accessRequestSignedText(request));

/**
 * Asks the pki workers what an ARN may do, and for their public key.
 *
 * @throws {ClientError} if no worker responds
 */
export async function describeActor(client: Client, aws: string, zone?: string): Promise<ActorDescription> {
  try {
    const description = await runQueryWorkflow<ActorDescription>(
      client,
      'LetIn',
      describeActorRequest(aws, zone),
    );
    if (description === undefined) throw noPollerError(TASK_QUEUES.pki);
    return description;
  } catch (error) {
    throw error instanceof WorkflowFailedError ? accessDeniedError(error) : error;
  }
}

/** Encrypts the headers for the pki workers. Workers that have no key yet get them as they are. */
async function sealIfPossible(
  client: Client,
  zone: string,
  headers: SignedHeaders,
): Promise<AccessRequest['proof']> {
  const { publicKey, keyProblem = '' } = await describeActor(client, '', zone);
  if (publicKey !== undefined) return sealHeaders(publicKey, headers);
  process.stderr.write(
    `warning: your signed AWS request goes to Temporal unencrypted. ${printable(keyProblem)}\n`,
  );
  return headers;
}
