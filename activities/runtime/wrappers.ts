import { Context } from '@temporalio/activity';
import type { Lease } from '../../domain/lock/fence.ts';
import type { ZoneLockCheckFactory } from '../cloud/fences.ts';
import { withMutationGuard } from '../cloud/mutation-guard.ts';

/** The field that the operation runtime adds to the input of every mutating activity. */
export interface InputWithZoneLockLease {
  /** The calling operation's lease on the zone. */
  readonly lease: Lease;
}

type Activity = (input: never) => Promise<unknown>;
type WithLease<A> = {
  readonly [N in keyof A]: A[N] extends (input: infer I) => infer R
    ? (input: I & InputWithZoneLockLease) => R
    : never;
};

/** Wraps mutations so that each write request is only sent while the caller's lease is valid. */
export const guardMutationsWithZoneLock = <A extends object>(
  mutations: A,
  permits: ZoneLockCheckFactory,
): WithLease<A> =>
  wrapped(
    mutations,
    (mutation) =>
      ({ lease, ...input }: InputWithZoneLockLease) =>
        withMutationGuard(permits(lease), () => mutation(input as never)),
  ) as WithLease<A>;

/** Wraps read-only activities so that any write request, which would be a bug, is blocked. */
export const asReadOnlyActivities = <L extends object>(queries: L): L =>
  wrapped(queries, (query) => (input: never) => withMutationGuard(refuse, () => query(input))) as L;

const refuse = (request: string): never => {
  throw new TypeError(
    `Cannot send ${request}: activity "${Context.current().info.activityType}" is read-only`,
  );
};

const wrapped = (activities: object, wrap: (activity: Activity) => (input: never) => Promise<unknown>) =>
  Object.fromEntries(
    Object.entries(activities).map(([name, activity]) => [name, wrap(activity as Activity)]),
  );
