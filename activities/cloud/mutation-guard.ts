/** What the activity that is at work may do to the world. Each client asks right before it changes something. */
import { AsyncLocalStorage } from 'node:async_hooks';

/** Returns while something may be changed, `key` being that of an object in a store. @throws {Error} when it may not be */
export type MustHold = (request: string, key?: string) => Promise<void>;

interface Leave {
  readonly mustHold: MustHold;
  /** Why the last request was not sent; whatever became of that error, the activity has failed. */
  refusal?: unknown;
  hasSent?: true;
}

const leaves = new AsyncLocalStorage<Leave>();

export const underLeave = <R>(mustHold: MustHold, run: () => Promise<R>): Promise<R> =>
  leaves.run({ mustHold }, run);

/**
 * Called by every client right before it sends a request that changes something; outside of activities it returns.
 *
 * @param request as its API calls it: `TerminateInstances`
 * @param key of the object that it changes, where it is one
 */
export async function mayChange(request: string, key?: string): Promise<void> {
  const leave = leaves.getStore();
  if (leave === undefined) return;
  try {
    await leave.mustHold(request, key);
    delete leave.refusal;
    leave.hasSent = true;
  } catch (error) {
    leave.refusal = error;
    throw error;
  }
}

/** Why the activity that is at work could not go on, where that is so. */
export const refusal = (): unknown => leaves.getStore()?.refusal;

/** True once the activity that is at work may have changed something. */
export const hasSent = (): boolean => leaves.getStore()?.hasSent === true;
