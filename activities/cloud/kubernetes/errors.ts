import type { ApiException } from '@kubernetes/client-node';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import { reasonOf, parseKubernetesStatus } from '../../../domain/failures/failure.ts';
import { retry } from '../../../connections/retry.ts';

/** True for an error of the Kubernetes client. Checks its shape, because `instanceof` would load the whole library. */
const isApiException = (error: unknown): error is ApiException<unknown> =>
  error instanceof Error &&
  'code' in error &&
  typeof error.code === 'number' &&
  'body' in error &&
  'headers' in error;

/** The HTTP status of an API server error; `undefined` for any other error. */
export const httpStatusOfKubernetesError = (error: unknown): number | undefined =>
  isApiException(error) ? error.code : undefined;

/** Awaits a request. Returns `undefined` if the API server responds with 404. */
export async function undefinedIf404<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (httpStatusOfKubernetesError(error) === 404) return undefined;
    throw error;
  }
}

/** Repeats a read and its conditional write at once, because a controller may write the object's status all the time. */
export const retryOnConflict = <T>(readAndWrite: () => Promise<T>): Promise<T> =>
  retry(readAndWrite, {
    attempts: 11,
    pauseMs: 0,
    isRetryable: (error) => httpStatusOfKubernetesError(error) === 409,
  });

/** Converts an API server error to a `ZonewrightError`. Returns `undefined` for any other error. */
export function fromKubernetesError(action: string, error: unknown): ZonewrightError | undefined {
  if (!isApiException(error)) return undefined;
  const status = error.code;
  const text = `Cannot ${action}: ${reasonOf(error)}`;
  const details = { status, reason: parseKubernetesStatus(error.body).reason };
  // A write conflict: the next attempt rereads the object.
  if (status === 409) return new NotYet(text, 500, details);
  // In a new zone, the operators' role bindings appear shortly after the API server starts responding.
  if (status === 403) return new NotYet(text, 1_000, details);
  // No cause: with the response's body and headers, Temporal would drop the failure of a retried attempt for its size.
  if (status === 429 || status >= 500) return new ZonewrightError('CloudUnavailable', text, { details });
  return new ZonewrightError('CloudRefused', text, { details, cause: error });
}

/**
 * The API server's reason for an error. Prefers `causes`, which has the detail for disruption budgets and namespaces.
 */
export function kubernetesErrorReason(error: unknown): string {
  const { causes } = parseKubernetesStatus(isApiException(error) ? error.body : '');
  return causes.length > 0 ? causes.join('; ') : reasonOf(error);
}

/** The `Retry-After` delay of an overloaded API server. Returns 0 for an eviction that a disruption budget blocks. */
export function retryAfterMs(error: unknown): number {
  if (!isApiException(error) || parseKubernetesStatus(error.body).causes.length > 0) return 0;
  const seconds = Number(error.headers['retry-after'] ?? 0);
  return Number.isFinite(seconds) ? seconds * 1_000 : 0;
}
