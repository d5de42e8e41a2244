import { MINUTE } from '../../domain/durations.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { JoinPlan } from '../../domain/zone/operations/join.ts';
import type { RemovePlan } from '../../domain/zone/operations/remove.ts';
import { scheduleLook } from '../runtime/activities.ts';
import { gaveUpAfter } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { LOOK } from '../runtime/retries.ts';
import { orTerminate } from './terminate-fallback.ts';

const membersOf = ({ steps }: JoinPlan) =>
  steps.flatMap((step) => (step.kind === 'etcd-member' ? [step.plan as PlanOf<'etcd-member'>] : []));

/** The gate of a director, before anything is made: etcd misses nobody and has nobody half way. */
export async function etcdAdmits(operation: Operation, plan: JoinPlan): Promise<void> {
  for (const { cluster, name, peerUrl } of membersOf(plan)) {
    await operation.look(
      'etcd.admits',
      { cluster, name, peerUrl },
      `looking whether etcd "${cluster}" takes another member`,
      operation.input.zone,
    );
  }
}

/**
 * The gate of a director, after its vote: its own API server answers, and etcd as a whole takes writes.
 *
 * @param members how many etcd has then
 */
export async function directorAnswers(
  operation: Operation,
  plan: JoinPlan,
  members = membersAfter(plan),
): Promise<void> {
  const { zone = '' } = operation.input;
  const { name, privateIp } = plan.machine;
  await operation.waitFor(
    'apiserver.ready',
    { address: privateIp },
    { what: `the API server of ${name} to be ready`, zone },
  );
  await operation.waitFor('etcd.health', { members }, { what: 'etcd to take and give back a value', zone });
}

const membersAfter = (plan: JoinPlan): number => {
  const [kubernetes] = membersOf(plan);
  return Object.keys(kubernetes?.others ?? {}).length + 1;
};

/** Who lets a director go by force knows that something is wrong, and waits no longer than this. */
const SILENT_MS = MINUTE;

/**
 * Refuses to remove a director whose members their clusters cannot do without. Called before anybody is asked, and
 * again just before the members go. A refusal ends the operation: what stands in the way is another machine.
 *
 * @returns false for one that a person lets go by force though its etcd answers nobody: it has lost its quorum, and is to
 *   be restored once a single director is left
 */
export async function refuseBelowQuorum(
  operation: Operation,
  { members = [], machine, zone, force }: RemovePlan,
): Promise<boolean> {
  for (const member of members) {
    await operation.gate();
    const summary = `looking whether etcd "${member.cluster}" can miss ${machine}`;
    const patience = force ? { scheduleToCloseTimeout: SILENT_MS } : {};
    const look = () => scheduleLook('etcd.releases', member, { ...LOOK, ...patience, summary }, zone);
    if (!force) await operation.orDecide(summary, look, 'GateFailed');
    else if (!(await orTerminate(operation, machine, () => look().catch(silent), 'GateFailed'))) return false;
  }
  return true;
}

const silent = (error: unknown): never => {
  throw gaveUpAfter(
    SILENT_MS,
    'etcd to answer, without which nobody knows whether it keeps its quorum',
    error,
  );
};

/** Refuses to take the machine of a director away for a while when its clusters cannot do without its members. */
export async function refuseUnlessSpared(
  operation: Operation,
  { members = [], machine, zone }: RemovePlan,
): Promise<void> {
  for (const member of members) {
    await operation.gate();
    const summary = `looking whether etcd "${member.cluster}" can do without ${machine} for a while`;
    const look = () => scheduleLook('etcd.spares', member, { ...LOOK, summary }, zone);
    await operation.orDecide(summary, look, 'GateFailed');
  }
}

/**
 * Takes a director's members out of their clusters, past the point of no return, while its machine still runs: of two
 * voters, both must agree.
 */
export async function leaveEtcd(
  operation: Operation,
  { members = [], machine, zone }: RemovePlan,
): Promise<void> {
  for (const member of members.toReversed()) {
    const summary = `taking ${machine} out of etcd "${member.cluster}"`;
    await operation.act('etcd.remove', member, summary, zone);
  }
}
