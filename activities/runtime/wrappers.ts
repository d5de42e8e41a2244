import { Context } from '@temporalio/activity';
import type { Lease } from '../../domain/lock/fence.ts';
import type { Permits } from '../cloud/fences.ts';
import { underLeave } from '../cloud/mutation-guard.ts';

/** What every act is told beside its own input. */
export interface Leased {
  /** Of the operation that lets it act. */
  readonly lease: Lease;
}

type Activity = (input: never) => Promise<unknown>;
type Acting<A> = {
  readonly [N in keyof A]: A[N] extends (input: infer I) => infer R ? (input: I & Leased) => R : never;
};

/** Activities that change something: each request of theirs that does is sent only while the lease is open. */
export const asMutations = <A extends object>(acts: A, permits: Permits): Acting<A> =>
  wrapped(
    acts,
    (act) =>
      ({ lease, ...input }: Leased) =>
        underLeave(permits(lease), () => act(input as never)),
  ) as Acting<A>;

/** Activities that change nothing: one that would is stopped by its client, since it has a bug. */
export const asQueries = <L extends object>(looks: L): L =>
  wrapped(looks, (look) => (input: never) => underLeave(refuse, () => look(input))) as L;

const refuse = (request: string): never => {
  throw new TypeError(`Cannot send ${request}: "${Context.current().info.activityType}" only looks`);
};

const wrapped = (activities: object, wrap: (activity: Activity) => (input: never) => Promise<unknown>) =>
  Object.fromEntries(
    Object.entries(activities).map(([name, activity]) => [name, wrap(activity as Activity)]),
  );
