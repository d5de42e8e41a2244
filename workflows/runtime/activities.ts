import { scheduleActivity, type ActivityOptions } from '@temporalio/workflow';
import type { Leased } from '../../activities/runtime/wrappers.ts';
import type { MutationActivities, QueryActivities } from '../../activities/index.ts';
import type { Lease } from '../../domain/lock/fence.ts';
import { QUEUES, zoneQueue } from '../../domain/queues.ts';
import { onQueue } from './queues.ts';

export type LookName = keyof QueryActivities & string;
export type ActName = keyof MutationActivities & string;

/** Acts that are waited for: each attempt does what is missing, and looks. */
const ACTING_WAITS = [
  'cluster.released',
  'etcd.health',
  'etcd.prove',
  'etcd.restored',
  'etcd.snapshot',
  'node.drain',
  'pod.answers',
  'service.grow',
  'zone.wiped',
] as const satisfies readonly ActName[];
/** What can be waited for. */
export type WaitName = LookName | (typeof ACTING_WAITS)[number];

type Activity<I, R> = (input: I) => Promise<R>;
export type LookInput<N extends LookName> = QueryActivities[N] extends Activity<infer I, unknown> ? I : never;
export type LookResult<N extends LookName> = QueryActivities[N] extends Activity<never, infer R> ? R : never;
/** What an act is told; the lease is added by the operation. */
export type ActInput<N extends ActName> =
  MutationActivities[N] extends Activity<infer I, unknown> ? I : never;
export type ActResult<N extends ActName> = MutationActivities[N] extends Activity<never, infer R> ? R : never;
export type WaitInput<N extends WaitName> = N extends LookName
  ? LookInput<N>
  : N extends ActName
    ? ActInput<N>
    : never;
export type WaitResult<N extends WaitName> = N extends LookName
  ? LookResult<N>
  : N extends ActName
    ? ActResult<N>
    : never;

const leased = (input: unknown, lease: Lease) => ({ ...(input as object), lease });
const queue = (zone: string | undefined) => (zone === undefined ? QUEUES.aws : zoneQueue(zone));

/** Schedules a look, whatever state the operation is in. */
export const scheduleLook = <N extends LookName>(
  name: N,
  input: LookInput<N>,
  options: ActivityOptions,
  zone?: string,
): Promise<LookResult<N>> => scheduleActivity<LookResult<N>>(name, [input], onQueue(queue(zone), options));

/** Schedules an act under an operation's lease, whatever state the operation is in. */
export const scheduleAct = <N extends ActName>(
  name: N,
  input: ActInput<N>,
  { lease }: Leased,
  options: ActivityOptions,
  zone?: string,
): Promise<ActResult<N>> =>
  scheduleActivity<ActResult<N>>(name, [leased(input, lease)], onQueue(queue(zone), options));

/** True for what changes something while it is waited for. */
export const actsMeanwhile = (name: WaitName): boolean => (ACTING_WAITS as readonly string[]).includes(name);

/** Schedules what is waited for, with the lease where it acts. */
export const scheduleWait = <N extends WaitName>(
  name: N,
  input: WaitInput<N>,
  { lease }: Leased,
  options: ActivityOptions,
  zone?: string,
): Promise<WaitResult<N>> => {
  const args = [actsMeanwhile(name) ? leased(input, lease) : input];
  return scheduleActivity<WaitResult<N>>(name, args, onQueue(queue(zone), options));
};
