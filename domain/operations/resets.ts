/** Decides whether an operation can go on after a reset, from what the reset has discarded of its history. */

/** A mutation or a child operation that the earlier run started after the point of the reset. */
export interface DiscardedChange {
  /** The type of the activity or of the child's workflow. */
  readonly type: string;
  /** Identifies the change within its operation. */
  readonly key: string;
  /** Set if the workflow task that the reset repeats had started it, so that the new run may start it again at once. */
  readonly isNext?: boolean;
}

export type ResetVerdict =
  | { readonly kind: 'ended' | 'discards nothing' }
  | {
      readonly kind: 'repeats steps';
      /** The keys of the changes that the run must be about to start again. An abort that Temporal reapplies can prevent that. */
      readonly next: readonly string[];
      /** The keys of the creations. A rollback lacks their undos until the run has repeated them. */
      readonly creations: readonly string[];
    }
  | { readonly kind: 'cannot go on'; readonly because: string };

/** Tells a parent that Temporal has terminated its child for the reset of an earlier run. Its data is the child's first run id. */
export const CHILD_TERMINATED_SIGNAL = 'childTerminated';

export const changeKeyOf = (activityType: string, input: unknown): string =>
  `${activityType} ${(input as { owner?: { step?: string } } | null | undefined)?.owner?.step ?? ''}`;

/** These write only the operation's own notes. */
const BOOKKEEPING: readonly string[] = ['page.write', 'plan.make'];

/** A resource handler finds the resource that its step has created, so a second run of these arrives at the same state. */
const isCreation = ({ type }: DiscardedChange): boolean => type.endsWith('.create');
const isRepeatable = (change: DiscardedChange): boolean =>
  isCreation(change) || /^manifest\.(open|hold|note)$/.test(change.type);

export function judgeDiscardedChanges(discarded: readonly DiscardedChange[]): ResetVerdict {
  const changes = discarded.filter(({ type }) => !BOOKKEEPING.includes(type));
  if (changes.length === 0) return { kind: 'discards nothing' };
  const others = changes.filter((change) => !isRepeatable(change));
  const names = [...new Set(others.flatMap(({ type, isNext }) => (isNext ? [] : type)))];
  const keysOf = (some: readonly DiscardedChange[]): string[] => some.map(({ key }) => key);
  if (names.length === 0)
    return { kind: 'repeats steps', next: keysOf(others), creations: keysOf(changes.filter(isCreation)) };
  const more = names.length > 3 ? ' and others' : '';
  return {
    kind: 'cannot go on',
    because: `it discards changes that cannot be repeated safely (${names.slice(0, 3).join(', ')}${more})`,
  };
}
