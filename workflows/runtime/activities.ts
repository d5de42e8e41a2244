/**
 * Typed activity proxies, like Temporal's `proxyActivities` but with options for each call. Each type maps directly over
 * the keys of the implementations, so that "go to definition" on an activity's name leads to its code.
 *
 * These proxies ignore pauses, approvals and the failure policy. Workflows normally use those of `Operation`.
 */
import { scheduleActivity, type ActivityOptions } from '@temporalio/workflow';
import type { MutationActivities, QueryActivities } from '../../activities/index.ts';
import type { lockRequestMutations } from '../../activities/lock/lock-request-mutations.ts';
import type { lockManagerMutations } from '../../activities/lock/lock-mutations.ts';
import type { accessMutations } from '../../activities/pki/access-mutations.ts';
import type { InputWithZoneLockLease } from '../../activities/runtime/wrappers.ts';
import type { Lease } from '../../domain/lock/fence.ts';
import { TASK_QUEUES, zoneQueue } from '../../domain/queues.ts';
import { scheduleWithNeededRights } from './admin-certificates.ts';
import { withTaskQueue } from './queues.ts';

/** Mutating activities that can be polled: each attempt does the remaining work, then checks whether it is done. */
const MUTATING_WAITS = [
  'application.handOver',
  'application.hooks',
  'application.ready',
  'application.settle',
  'application.shift',
  'application.start',
  'application.withdraw',
  'backup.deliverKey',
  'backup.replicate',
  'cluster.released',
  'etcd.defragment',
  'etcd.health',
  'etcd.prove',
  'etcd.restored',
  'etcd.snapshot',
  'manifests.complete',
  'manifests.deliver',
  'deployments.restart',
  'node.drain',
  'objects.restore',
  'pki.advance',
  'pki.deliver',
  'pki.reissueTokens',
  'pki.resetClientCas',
  'pki.restartPods',
  'pod.answers',
  'roll.act',
  'roll.before',
  'roll.healthy',
  'roll.probe',
  'roll.returned',
  'routes.baseline',
  'routes.judge',
  'routes.recovered',
  'routes.watch',
  'secrets.probe',
  'secrets.rewrite',
  'service.grow',
  'service.retire',
  'service.shift',
  'zone.wiped',
] as const satisfies readonly (keyof MutationActivities)[];

/** Activities that open sealed keys, and so run on the `pki` task queue. */
const PKI_ACTIVITIES: readonly string[] = [
  'backup.deliverKey',
  'backup.replicate',
  'recovery.keyOpens',
  'keys.ready',
  'manifests.complete',
  'manifests.deliver',
  'manifests.inspect',
  'pki.advance',
  'pki.deliver',
  'secrets.open',
] satisfies (keyof WaitActivities)[];

type WaitActivities = QueryActivities & Pick<MutationActivities, (typeof MUTATING_WAITS)[number]>;

/** Activities that run without a lease: those that manage the zone lock itself, and access grants. */
type UnfencedActivities = ReturnType<typeof lockRequestMutations> &
  ReturnType<typeof lockManagerMutations> &
  ReturnType<typeof accessMutations>;

type InputOf<Activity> = Activity extends (input: infer I) => unknown ? I : never;
type ResultOf<Activity> = Activity extends (input: never) => Promise<infer R> ? R : never;

/**
 * Maps each activity to a function that takes the activity's input and then `Args`. The keys must not be remapped
 * with `as`, which would break "go to definition".
 */
type Calls<Activities, Args extends unknown[]> = {
  readonly [N in keyof Activities]: (
    input: InputOf<Activities[N]>,
    ...args: Args
  ) => Promise<ResultOf<Activities[N]>>;
};

export type ReadActivityProxy<Args extends unknown[]> = Calls<QueryActivities, Args>;
export type MutationActivityProxy<Args extends unknown[]> = Calls<MutationActivities, Args>;
export type WaitActivityProxy<Args extends unknown[]> = Calls<WaitActivities, Args>;

export type ReadActivityResult<N extends keyof QueryActivities> = ResultOf<QueryActivities[N]>;
/** A mutation's input without the lease, which the runtime adds. */
export type MutationInput<N extends keyof MutationActivities> = InputOf<MutationActivities[N]>;

/**
 * Creates a proxy that forwards `proxy[name](input, ...args)` to `call(name, input, ...args)`. It adds no promise of
 * its own, so workflow replay is unaffected.
 */
export function activityProxy<Activities, Args extends unknown[]>(
  call: (name: string, input: unknown, ...args: Args) => Promise<unknown>,
): Calls<Activities, Args> {
  return new Proxy({} as Calls<Activities, Args>, {
    get: (_target, name) =>
      typeof name === 'string' ? (input: unknown, ...args: Args) => call(name, input, ...args) : undefined,
  });
}

const withLease = (input: unknown, lease: Lease) => ({ ...(input as object), lease });

/** Schedules an activity on the task queue of `zone` (default: the `aws` queue). */
export function scheduleActivityByName(
  name: string,
  input: unknown,
  options: ActivityOptions,
  zone?: string,
): Promise<unknown> {
  const outsideZones = PKI_ACTIVITIES.includes(name) ? TASK_QUEUES.pki : TASK_QUEUES.aws;
  const onQueue = withTaskQueue(zone === undefined ? outsideZones : zoneQueue(zone), options);
  return scheduleWithNeededRights(name, input as object, onQueue, zone);
}

/** Schedules an activity by name, with the operation's lease added to its input. */
export function scheduleActivityWithLockLease(
  name: string,
  input: unknown,
  { lease }: InputWithZoneLockLease,
  options: ActivityOptions,
  zone?: string,
): Promise<unknown> {
  return scheduleActivityByName(name, withLease(input, lease), options, zone);
}

export const isMutatingWaitActivity = (name: string): boolean =>
  (MUTATING_WAITS as readonly string[]).includes(name);

/** Schedules a read-only activity. */
export const scheduleReadOnlyActivity: ReadActivityProxy<[options: ActivityOptions, zone?: string]> =
  activityProxy(scheduleActivityByName);

/** Schedules a mutation under an operation's lease. */
export const scheduleMutation: MutationActivityProxy<
  [operation: InputWithZoneLockLease, options: ActivityOptions, zone?: string]
> = activityProxy(scheduleActivityWithLockLease);

/** Schedules an activity that needs no lease, on the task queue that `options` names. */
export const scheduleActivityWithoutLockLease: Calls<
  UnfencedActivities,
  [options: ActivityOptions & { taskQueue: string }]
> = activityProxy((name, input, options) => scheduleActivity(name, [input], options));
