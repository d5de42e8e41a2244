/**
 * An operation that needs an approval first runs its body without the zone lock, up to that approval, so that it does not
 * block other operations while the user decides. It then takes the lock and runs the body again, for the approved plan only.
 */

interface UnlockedPass {
  isOver: boolean;
  /** Hash of the plan that the user approved before the zone lock was taken. */
  approved?: string;
}
const passes = new WeakMap<object, UnlockedPass>();

/** Thrown to stop running the operation's body without the zone lock: the plan is approved, or the lock is needed. */
class EndOfPass extends Error {}

/** Runs the operation's body without the zone lock, and stops it at its approval, before it changes anything. */
export async function runUntilApprovalWithoutLock(
  operation: object,
  body: () => Promise<unknown>,
): Promise<void> {
  const pass: UnlockedPass = { isOver: false };
  passes.set(operation, pass);
  try {
    await body();
  } catch (error) {
    if (!(error instanceof EndOfPass)) throw error;
  } finally {
    pass.isOver = true;
  }
}

/** True if the operation's body has already run once without the zone lock. The zone might have changed since. */
export const hasBodyRunWithoutZoneLock = (operation: object): boolean =>
  passes.get(operation)?.isOver === true;

/** Returns the hash of the plan that the user approved before the zone lock was taken, if any. */
export const planHashApprovedBeforeLock = (operation: object): string | undefined =>
  passes.get(operation)?.approved;

/** If the operation's body is running without the zone lock, records the approved plan and throws to stop the body. */
export function stopBodyIfZoneLockNotHeld(operation: object, planHash: string): void {
  const pass = passes.get(operation);
  if (pass === undefined || pass.isOver) return;
  pass.approved = planHash;
  throw new EndOfPass();
}

/**
 * If the operation's body is running without the zone lock, throws so that it runs again with the lock. Call it before
 * any question other than the approval, and before a write that could race with another operation.
 */
export function requireZoneLock(operation: object): void {
  if (passes.get(operation)?.isOver === false) throw new EndOfPass();
}
