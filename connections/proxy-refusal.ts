import { ClientError } from './errors.ts';

/** The start of the message of each call that the proxy refuses. */
export const REFUSAL_PREFIX = 'The control plane refused';

/** Returns the zone proxy's refusal of a user's call, if it caused this error. Temporal's SDK wraps it in vague errors. */
export function proxyRefusalIn(error: unknown): ClientError | undefined {
  for (let at = error; at instanceof Error && !(at instanceof ClientError); at = at.cause)
    if ('details' in at && typeof at.details === 'string' && at.details.startsWith(REFUSAL_PREFIX))
      return new ClientError('refused', at.details);
  return undefined;
}
