import { NotYet, ZonewrightError, type FailureType } from '../../../domain/errors.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { awsErrorCode } from '../../../domain/failures/remedies.ts';
import { isAwsServiceError, classifyAwsError, type AwsErrorClass } from './error-classes.ts';

const NETWORK = new Set([
  'ECONNREFUSED',
  'ECONNRESET',
  'EPIPE',
  'ETIMEDOUT',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_SOCKET',
  'UND_ERR_CONNECT_TIMEOUT',
  'UND_ERR_HEADERS_TIMEOUT',
]);

/** TLS certificate errors. They are retried because the server may still be starting. */
const TLS = /^(CERT_|ERR_TLS_|ERR_SSL_|UNABLE_TO_|DEPTH_ZERO_|SELF_SIGNED_)/;

/** The code of an AWS error, e.g. `InvalidVpcID.NotFound`. Empty for any other error. */
export const cloudErrorCode = (error: unknown): string =>
  isAwsServiceError(error) ? awsErrorCode(error.name) : '';

const hasClass = (error: unknown, ...classes: readonly AwsErrorClass[]): boolean =>
  isAwsServiceError(error) && classes.includes(classifyAwsError(error));

/** True if AWS reports that the resource does not exist. */
export const isNotFound = (error: unknown): boolean => hasClass(error, 'gone');

/** True if AWS reports that the resource already exists, from a repeated create or from another owner. */
export const isAlreadyExists = (error: unknown): boolean => hasClass(error, 'there');

/** True if AWS rejected the request because a dependency is not ready or not visible yet. */
export const isDependencyNotReady = (error: unknown): boolean => hasClass(error, 'wait');

export const isThrottled = (error: unknown): boolean => hasClass(error, 'slower');

/** True if AWS rejected the request, so it had no effect. After a timeout or a 5xx the outcome is unknown. */
export const isRejectedByAws = (error: unknown): boolean => {
  const status = isAwsServiceError(error) ? (error.$metadata.httpStatusCode ?? 0) : 0;
  return (status >= 400 && status < 500) || hasClass(error, 'slower', 'ask');
};

const isConnectionLost = (code: unknown): boolean =>
  typeof code === 'string' && (NETWORK.has(code) || TLS.test(code));

/**
 * The failure type for each class of AWS error. The type decides whether the activity is retried soon, is retried
 * later, or waits for an operator.
 */
const FAILURE_FOR: Readonly<Record<AwsErrorClass, FailureType>> = {
  slower: 'CloudUnavailable',
  retry: 'CloudUnavailable',
  wait: 'NotYet',
  gone: 'CloudRefused',
  there: 'CloudRefused',
  ask: 'CloudRefused',
  final: 'CloudRefused',
};

/** Converts an SDK error to a `ZonewrightError`. Returns `undefined` unless it is an AWS or network error. */
export function fromCloudError(action: string, error: unknown): ZonewrightError | undefined {
  if (!(error instanceof Error)) return undefined;
  const { name, code } = error as Error & { readonly code?: string };
  const status = isAwsServiceError(error) ? error.$metadata.httpStatusCode : undefined;
  const toFailure = (type: FailureType) =>
    new ZonewrightError(type, `Cannot ${action}: ${reasonOf(error)}`, {
      cause: error,
      details: { code: awsErrorCode(name), status },
    });
  if (name === 'TimeoutError' || name === 'AbortError' || isConnectionLost(code))
    return toFailure('CloudUnavailable');
  if (!isAwsServiceError(error) || status === undefined) {
    // undici throws only "fetch failed"; the error code is in `cause`.
    return error.cause instanceof Error && isConnectionLost((error.cause as { code?: string }).code)
      ? fromCloudError(action, error.cause)
      : undefined;
  }
  const type = FAILURE_FOR[classifyAwsError(error)];
  if (type !== 'NotYet') return toFailure(type);
  return new NotYet(`Cannot ${action} yet: ${reasonOf(error)}`, 2_000, { code: awsErrorCode(name) });
}

/** Awaits a delete request, and treats "not found" as success. */
export async function ignoreNotFound(call: Promise<unknown>): Promise<void> {
  try {
    await call;
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}

/**
 * Awaits an IAM delete request, and treats "not found" as success. A missing IAM resource has no path, so a caller
 * whose policy is limited to a path gets `AccessDenied` instead; `describe` tells that apart from a real denial.
 *
 * @param describe returns `undefined` if the resource does not exist
 */
export async function ignoreIamNotFound(
  call: Promise<unknown>,
  describe: () => Promise<unknown>,
): Promise<void> {
  try {
    await ignoreNotFound(call);
  } catch (error) {
    const denied = isAwsServiceError(error) && awsErrorCode(error.name) === 'AccessDenied';
    if (!denied || (await describe()) !== undefined) throw error;
  }
}

/** Awaits a read request. Returns `undefined` if the resource does not exist. */
export async function undefinedIfNotFound<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}
