/** Decides whether the running activity may mutate anything. Every API client checks before each mutating request. */
import { AsyncLocalStorage } from 'node:async_hooks';

/** Resolves if the request is allowed. `key` is the S3 key that it writes, if any. @throws {Error} if not allowed */
export type MutationCheck = (request: string, key?: string) => Promise<void>;

interface Guard {
  readonly mustHold: MutationCheck;
  /** Why the last request was blocked. The activity then fails, even if it caught the error. */
  refusal?: unknown;
  hasSent?: true;
}

const guards = new AsyncLocalStorage<Guard>();

export const withMutationGuard = <R>(mustHold: MutationCheck, run: () => Promise<R>): Promise<R> =>
  guards.run({ mustHold }, run);

/**
 * Every client calls this immediately before it sends a mutating request. Outside of activities it does nothing.
 *
 * @param request the API's name for the request, e.g. `TerminateInstances`
 * @param key the S3 key that the request changes, if any
 */
export async function assertMayMutate(request: string, key?: string): Promise<void> {
  const guard = guards.getStore();
  if (guard === undefined) return;
  try {
    await guard.mustHold(request, key);
    delete guard.refusal;
    guard.hasSent = true;
  } catch (error) {
    guard.refusal = error;
    throw error;
  }
}

/** The error with which the guard blocked the running activity's last request, if it did. */
export const blockedMutationError = (): unknown => guards.getStore()?.refusal;

/** True once the running activity has sent a mutating request. */
export const hasSentMutation = (): boolean => guards.getStore()?.hasSent === true;
