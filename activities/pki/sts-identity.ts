/** A user proves their identity by signing an STS GetCallerIdentity request, which the pki worker then sends to STS. */
import { GetCallerIdentityCommand, type STSClient } from '@aws-sdk/client-sts';
import type { HttpRequest } from '@smithy/types';
import { IDENTITY_PROOF_HEADER, type SignedHeaders } from '../../domain/access.ts';
import { sha256Hex } from '../../domain/hash.ts';
import { cloudErrorCode, isRejectedByAws, isThrottled } from '../cloud/aws/errors.ts';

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

/** True if the signature claims to cover this text. Only STS can tell whether the signature is valid. */
export function isBoundToText(headers: SignedHeaders, text: string): boolean {
  // A second list in the header could make STS check another one than this function does.
  const lists = [...(headers['authorization'] ?? '').matchAll(/SignedHeaders=([^,\s]+)/g)];
  const signed = lists.length === 1 ? (lists[0]?.[1]?.split(';') ?? []) : [];
  return signed.includes(IDENTITY_PROOF_HEADER) && headers[IDENTITY_PROOF_HEADER] === sha256Hex(text);
}

/** Sends a signed request to STS, and returns the ARN of its signer or why STS rejected it. Other errors are thrown. */
export async function askStsForSigner(
  sts: STSClient,
  signed: SignedHeaders,
  signal: AbortSignal,
): Promise<{ readonly aws: string } | { readonly rejection: string }> {
  const command = new GetCallerIdentityCommand({});
  const headers = Object.fromEntries(Object.entries(signed).filter(([name]) => FORWARDED_HEADERS.has(name)));
  command.middlewareStack.add(
    (next) => (args) => {
      // Replace the worker's own signature with the user's.
      const sent = args.request as HttpRequest;
      sent.headers = { 'content-length': sent.headers['content-length'] ?? '', ...headers };
      return next(args);
    },
    { name: 'asSigned', step: 'deserialize', priority: 'low' },
  );
  try {
    const { Arn = '' } = await sts.send(command, { abortSignal: signal });
    return { aws: Arn };
  } catch (error) {
    if (!isRejectedByAws(error) || isThrottled(error)) throw error;
    // Report only the code: the message of STS can quote the request, including its session token.
    return {
      rejection: `AWS STS rejected the signature (${cloudErrorCode(error)}); run "zonewright context login"`,
    };
  }
}
