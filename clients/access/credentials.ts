/** A user's credentials for a zone: a locally generated private key, and the certificates signed for it. */
import { generateKeyPair } from 'node:crypto';
import { promisify } from 'node:util';
import { GetCallerIdentityCommand, type STSClient } from '@aws-sdk/client-sts';
import type { HttpRequest } from '@smithy/types';
import { WorkflowFailedError } from '@temporalio/client';
import { withAws } from '../../connections/aws.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { noPollerError } from '../../connections/pollers.ts';
import { withTemporal } from '../../connections/session.ts';
import {
  IDENTITY_PROOF_HEADER,
  accessRequestSignedText,
  type AccessRequest,
  type UserAccessCertificates,
} from '../../domain/access.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import { runQueryWorkflow } from '../zones/inspect.ts';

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
  const pass = await withTemporal(async ({ context, client }) => {
    const proof = await withAws(context, ({ sts }) => signIdentityProof(sts, { zone, publicKey }));
    const request: AccessRequest = { zone, publicKey, proof };
    return runQueryWorkflow<UserAccessCertificates>(client, 'LetIn', request).catch((error: unknown) => {
      throw error instanceof WorkflowFailedError ? accessDeniedError(error) : error;
    });
  });
  if (pass === undefined) throw noPollerError(TASK_QUEUES.pki);
  return { ...pass, privateKey };
}

function accessDeniedError(error: WorkflowFailedError): ClientError {
  let last: Error = error;
  while (last.cause instanceof Error) last = last.cause;
  return new ClientError(EXIT.refused, last.message);
}

/**
 * Signs an STS GetCallerIdentity request without sending it, and returns its headers. The PKI worker sends the request
 * to STS to verify the user's identity.
 */
export async function signIdentityProof(
  sts: STSClient,
  request: Omit<AccessRequest, 'proof'>,
): Promise<AccessRequest['proof']> {
  const command = new GetCallerIdentityCommand({});
  let signed: AccessRequest['proof'] = {};
  command.middlewareStack.add(
    (next) => (args) => {
      (args.request as HttpRequest).headers[IDENTITY_PROOF_HEADER] = sha256Hex(
        accessRequestSignedText(request),
      );
      return next(args);
    },
    { name: 'sayWhatFor', step: 'build' },
  );
  command.middlewareStack.add(
    () => (args) => {
      signed = (args.request as HttpRequest).headers;
      return Promise.resolve({ response: undefined, output: { $metadata: {} } });
    },
    { name: 'keep', step: 'deserialize', priority: 'high' },
  );
  await sts.send(command);
  return signed;
}
