/**
 * An operation that a person must approve looks at its plan before it has its zone for itself: others work there while
 * people think. Then it begins anew, and only what was approved may run.
 */

interface FirstLook {
  isOver: boolean;
  /** Hash of the plan that was approved in it. */
  approved?: string;
}
const looks = new WeakMap<object, FirstLook>();

/** Ends a first look: its plan is approved, or it needs the zone for what comes next. */
class Enough extends Error {}

/** @param body comes as far as the approval of its plan, and changes nothing */
export async function lookFirst(operation: object, body: () => Promise<unknown>): Promise<void> {
  const look: FirstLook = { isOver: false };
  looks.set(operation, look);
  try {
    await body();
  } catch (error) {
    if (!(error instanceof Enough)) throw error;
  } finally {
    look.isOver = true;
  }
}

/** True when it has planned before it had its turn: the zone may have changed since. */
export const hasLookedFirst = (operation: object): boolean => looks.get(operation)?.isOver === true;

/** Hash of the plan that was approved in a first look. */
export const approvedFirst = (operation: object): string | undefined => looks.get(operation)?.approved;

/** Ends the first look, if this is one, with a plan that is approved. */
export function endWith(operation: object, planHash: string): void {
  const look = looks.get(operation);
  if (look === undefined || look.isOver) return;
  look.approved = planHash;
  throw new Enough();
}

/**
 * Called before people are asked about anything but the plan, and before anything is written down that others may be
 * writing: in a first look neither would last. The operation gets its turn, and comes here again.
 */
export function needsTurn(operation: object): void {
  if (looks.get(operation)?.isOver === false) throw new Enough();
}
