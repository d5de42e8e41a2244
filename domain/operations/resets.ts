/** Decides whether an operation can go on after a reset, from what the reset has discarded of its history. */

/** A mutation or a child operation that the earlier run started after the point of the reset. */
export interface DiscardedChange {
  /** The type of the activity or of the child's workflow. */
  readonly type: string;
  readonly isChild?: true;
  /** Set if the workflow task that the reset repeats had started it, so that the new run starts it again at once. */
  readonly isNext?: boolean;
}

export type ResetVerdict =
  | { readonly kind: 'ended' | 'discards nothing' | 'repeats steps' }
  | { readonly kind: 'cannot go on'; readonly because: string };

/** These write only the operation's own notes. */
const BOOKKEEPING: readonly string[] = ['page.write', 'plan.make'];

/** A resource handler finds the resource that its step has created, so a second run of these arrives at the same state. */
const REPEATABLE = /\.create$|^manifest\.(open|hold|note)$/;

export function judgeDiscardedChanges(discarded: readonly DiscardedChange[]): ResetVerdict {
  const changes = discarded.filter(({ type }) => !BOOKKEEPING.includes(type));
  const lost = changes.filter(({ type, isChild, isNext }) => isChild || !(isNext || REPEATABLE.test(type)));
  if (lost.length === 0) return { kind: changes.length === 0 ? 'discards nothing' : 'repeats steps' };
  const names = [...new Set(lost.map(({ type }) => type))];
  const more = names.length > 3 ? ' and others' : '';
  return {
    kind: 'cannot go on',
    because: `it discards changes that cannot be repeated safely (${names.slice(0, 3).join(', ')}${more})`,
  };
}
