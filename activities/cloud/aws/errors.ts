import { NotYet, ZonewrightError, type FailureType } from '../../../domain/errors.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { answerCode } from '../../../domain/failures/remedies.ts';
import { isAnswer, meaningOf, type Meaning } from './error-classes.ts';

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

/** A server whose certificate is not (yet) what we trust: it may still be starting. */
const TLS = /^(CERT_|ERR_TLS_|ERR_SSL_|UNABLE_TO_|DEPTH_ZERO_|SELF_SIGNED_)/;

/** The code of an AWS error, e.g. `InvalidVpcID.NotFound`; empty when it is none. */
export const cloudErrorCode = (error: unknown): string => (isAnswer(error) ? answerCode(error.name) : '');

const means = (error: unknown, ...meanings: readonly Meaning[]): boolean =>
  isAnswer(error) && meanings.includes(meaningOf(error));

/** True when AWS says that the thing does not exist. */
export const isNotFound = (error: unknown): boolean => means(error, 'gone');

/** True when AWS says that such a thing exists: a repeated create, or somebody else's. */
export const isAlreadyThere = (error: unknown): boolean => means(error, 'there');

/** True when AWS turned a request away for now, since something that it needs is not ready or not seen yet. */
export const isTooEarly = (error: unknown): boolean => means(error, 'wait');

/** True when AWS turned a request away since there are too many of its kind. */
export const isThrottled = (error: unknown): boolean => means(error, 'slower');

/** True when AWS answered that it did nothing; a time-out or a 5xx says nothing about that. */
export const isRefusal = (error: unknown): boolean => {
  const status = isAnswer(error) ? (error.$metadata.httpStatusCode ?? 0) : 0;
  return (status >= 400 && status < 500) || means(error, 'slower', 'ask');
};

const isConnectionLost = (code: unknown): boolean =>
  typeof code === 'string' && (NETWORK.has(code) || TLS.test(code));

/** What becomes of the activity: tried again soon, later, or a question. */
const FAILURE_FOR: Readonly<Record<Meaning, FailureType>> = {
  slower: 'CloudUnavailable',
  retry: 'CloudUnavailable',
  wait: 'NotYet',
  gone: 'CloudRefused',
  there: 'CloudRefused',
  ask: 'CloudRefused',
  final: 'CloudRefused',
};

/** Our failure for what the SDK threw; `undefined` when it is not an answer of the cloud but a bug of ours. */
export function fromCloudError(action: string, error: unknown): ZonewrightError | undefined {
  if (!(error instanceof Error)) return undefined;
  const { name, code } = error as Error & { readonly code?: string };
  const status = isAnswer(error) ? error.$metadata.httpStatusCode : undefined;
  const refused = (type: FailureType) =>
    new ZonewrightError(type, `Cannot ${action}: ${reasonOf(error)}`, {
      cause: error,
      details: { code: answerCode(name), status },
    });
  if (name === 'TimeoutError' || name === 'AbortError' || isConnectionLost(code))
    return refused('CloudUnavailable');
  if (!isAnswer(error) || status === undefined) {
    // What undici throws says nothing itself: "fetch failed".
    return error.cause instanceof Error && isConnectionLost((error.cause as { code?: string }).code)
      ? fromCloudError(action, error.cause)
      : undefined;
  }
  const type = FAILURE_FOR[meaningOf(error)];
  if (type !== 'NotYet') return refused(type);
  return new NotYet(`Cannot ${action} yet: ${reasonOf(error)}`, 2_000, { code: answerCode(name) });
}

/** Awaits a call that unmakes something: that it is gone already is success. */
export async function unlessGone(call: Promise<unknown>): Promise<void> {
  try {
    await call;
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}

/**
 * The same in IAM, which knows no path of what is not there, and denies it to whoever may only change what lies below one.
 *
 * @param look answers nothing where there is no such thing
 */
export async function unlessNowhere(call: Promise<unknown>, look: () => Promise<unknown>): Promise<void> {
  try {
    await unlessGone(call);
  } catch (error) {
    const denied = isAnswer(error) && answerCode(error.name) === 'AccessDenied';
    if (!denied || (await look()) !== undefined) throw error;
  }
}

/** Awaits a look-up: `undefined` when there is no such thing. */
export async function orAbsent<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}
