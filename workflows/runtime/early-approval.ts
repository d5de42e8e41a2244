/**
 * An operation that needs an approval first runs its body without the zone lock, up to that approval, so that it does not
 * block other operations while the user decides. It then takes the lock and runs the body again, for the approved plan only.
 */

interface UnlockedPass {
  isOver: boolean;
  /** Hash of the plan that was approved in the unlocked pass. */
  approved?: string;
}
const passes = new WeakMap<object, UnlockedPass>();

/** Thrown to end the unlocked pass: the plan is approved, or the next action needs the lock. */
class EndOfPass extends Error {}

/** @param body the operation's body; it is stopped at its approval, before it changes anything */
export async function runUnlockedPass(operation: object, body: () => Promise<unknown>): Promise<void> {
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

/** True once the unlocked pass is over. The zone may have changed since then. */
export const hasRunUnlockedPass = (operation: object): boolean => passes.get(operation)?.isOver === true;

/** Hash of the plan that was approved in the unlocked pass. */
export const planApprovedUnlocked = (operation: object): string | undefined =>
  passes.get(operation)?.approved;

/** During the unlocked pass, records the approved plan and ends the pass. Otherwise does nothing. */
export function endUnlockedPass(operation: object, planHash: string): void {
  const pass = passes.get(operation);
  if (pass === undefined || pass.isOver) return;
  pass.approved = planHash;
  throw new EndOfPass();
}

/**
 * Ends the unlocked pass, if there is one, so that the operation gets here again with the lock. Call it before any
 * question other than the approval, and before a write that could race with another operation.
 */
export function requireLock(operation: object): void {
  if (passes.get(operation)?.isOver === false) throw new EndOfPass();
}
