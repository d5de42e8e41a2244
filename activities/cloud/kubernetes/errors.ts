import type { ApiException } from '@kubernetes/client-node';
import { NotYet, ZonewrightError } from '../../../domain/errors.ts';
import { reasonOf, statusIn } from '../../../domain/failures/failure.ts';

/** Known by its shape: every worker translates failures, and few need the client library for more than that. */
const isAnswer = (error: unknown): error is ApiException<unknown> =>
  error instanceof Error &&
  'code' in error &&
  typeof error.code === 'number' &&
  'body' in error &&
  'headers' in error;

/** The status of what the API server refused; `undefined` when it is no answer of it. */
export const kubernetesStatus = (error: unknown): number | undefined =>
  isAnswer(error) ? error.code : undefined;

/** Awaits a look-up: `undefined` when the API server knows no such object. */
export async function orNoObject<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (kubernetesStatus(error) === 404) return undefined;
    throw error;
  }
}

/** Our failure for what the API server answered; `undefined` when it is no answer of it. */
export function fromKubernetesError(action: string, error: unknown): ZonewrightError | undefined {
  if (!isAnswer(error)) return undefined;
  const status = error.code;
  const text = `Cannot ${action}: ${reasonOf(error)}`;
  const details = { status, reason: statusIn(error.body).reason };
  // Somebody wrote in between: the next attempt reads again.
  if (status === 409) return new NotYet(text, 500, details);
  // Rights of a new zone's operators are bound a moment after its API server answers.
  if (status === 403) return new NotYet(text, 1_000, details);
  if (status === 429 || status >= 500)
    return new ZonewrightError('CloudUnavailable', text, { details, cause: error });
  return new ZonewrightError('CloudRefused', text, { details, cause: error });
}

/** Why the API server refused something, in its own words: of a budget or a namespace its causes say more. */
export function refusalText(error: unknown): string {
  const { causes } = statusIn(isAnswer(error) ? error.body : '');
  return causes.length > 0 ? causes.join('; ') : reasonOf(error);
}

/** How long an API server that has too much to do wants to be left alone; a budget that lets nobody go is no such case. */
export function retryAfterMs(error: unknown): number {
  if (!isAnswer(error) || statusIn(error.body).causes.length > 0) return 0;
  const seconds = Number(error.headers['retry-after'] ?? 0);
  return Number.isFinite(seconds) ? seconds * 1_000 : 0;
}
