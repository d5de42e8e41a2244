/** Quorum checks for adding and removing directors. */
import { TemporalFailure } from '@temporalio/workflow';
import { reasonOf } from '../../domain/failures/failure.ts';
import { MINUTE } from '../../domain/durations.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';
import { convertScheduleToCloseTimeout } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { SHORT_ACTIVITY_OPTIONS } from '../runtime/retries.ts';
import { waitOrAskToTerminateMachine } from './terminate-fallback.ts';

const membersOf = ({ steps }: JoinPlan) =>
  steps.flatMap((step) => (step.kind === 'etcd-member' ? [step.plan as PlanOf<'etcd-member'>] : []));

/** Throws unless all etcd members are healthy and none is still joining. Called before a director is created. */
export async function checkEtcdAcceptsMember(operation: Operation, plan: JoinPlan): Promise<void> {
  for (const { cluster, name, peerUrl } of membersOf(plan)) {
    await operation.read['etcd.admits'](
      { cluster, name, peerUrl },
      `checking that etcd "${cluster}" can accept another member`,
      operation.input.zone,
    );
  }
}

/** A new director that already votes may hold one of the last copies of etcd's data, if older directors have failed meanwhile. */
export async function whyDirectorIsNeeded(
  { status }: Operation,
  plan: JoinPlan,
): Promise<string | undefined> {
  const voters = plan.steps.filter(({ kind }) => kind === 'etcd-voter').map(({ step }) => step);
  if (!status.progress().steps.some(({ step, state }) => voters.includes(step) && state === 'done'))
    return undefined;
  const options = {
    ...SHORT_ACTIVITY_OPTIONS,
    scheduleToCloseTimeout: MINUTE,
    summary: 'checking that etcd keeps its quorum',
  };
  try {
    for (const { cluster, name, peerUrl } of membersOf(plan))
      await scheduleReadOnlyActivity['etcd.releases']({ cluster, name, peerUrl }, options, plan.zone);
    return undefined;
  } catch (error) {
    if (!(error instanceof TemporalFailure)) throw error;
    return `The rollback would delete ${plan.machine.name}, but etcd may need it: ${reasonOf(error)}`;
  }
}

/** The number of etcd members once a director has joined as a new member. */
export const membersAfter = (plan: JoinPlan): number => {
  const [kubernetes] = membersOf(plan);
  return Object.keys(kubernetes?.others ?? {}).length + 1;
};

/** Timeout for etcd during a forced removal, where the user already knows that something is wrong. */
const FORCED_TIMEOUT_MS = MINUTE;

/**
 * Refuses to remove a director if an etcd cluster would lose its quorum. Called before the approval, and again just before
 * the members are removed. A refusal ends the operation without a question, because the cause is another machine.
 *
 * @returns false if etcd is not responding and the user forces the removal anyway. The cluster has lost its quorum then,
 *   and has to be restored once a single director is left.
 */
export async function checkQuorumAfterRemoval(
  operation: Operation,
  { members = [], machine, zone, force }: RemovePlan,
): Promise<boolean> {
  for (const member of members) {
    await operation.waitIfPaused();
    const summary = `checking that etcd "${member.cluster}" keeps its quorum without ${machine}`;
    const timeout = force ? { scheduleToCloseTimeout: FORCED_TIMEOUT_MS } : {};
    const check = () =>
      scheduleReadOnlyActivity['etcd.releases'](
        member,
        { ...SHORT_ACTIVITY_OPTIONS, ...timeout, summary },
        zone,
      );
    if (!force) await operation.askOnFailure(summary, check, 'GateFailed');
    else if (
      !(await waitOrAskToTerminateMachine(operation, machine, () => check().catch(throwGaveUp), 'GateFailed'))
    )
      return false;
  }
  return true;
}

const throwGaveUp = (error: unknown): never => {
  throw convertScheduleToCloseTimeout(
    FORCED_TIMEOUT_MS,
    'etcd to respond (its quorum cannot be checked otherwise)',
    error,
  );
};

/** Refuses to take a director down temporarily if an etcd cluster would lose its quorum meanwhile. */
export async function checkQuorumDuringOutage(
  operation: Operation,
  { members = [], machine, zone }: RemovePlan,
): Promise<void> {
  for (const member of members) {
    await operation.waitIfPaused();
    const summary = `checking that etcd "${member.cluster}" tolerates a temporary outage of ${machine}`;
    const check = () =>
      scheduleReadOnlyActivity['etcd.spares'](member, { ...SHORT_ACTIVITY_OPTIONS, summary }, zone);
    await operation.askOnFailure(summary, check, 'GateFailed');
  }
}

/**
 * Removes a director's members from their etcd clusters, after the commit point. The machine must still be running,
 * because a cluster of two needs both votes.
 */
export async function removeEtcdMembers(
  operation: Operation,
  { members = [], machine, zone }: RemovePlan,
): Promise<void> {
  for (const member of members.toReversed()) {
    const summary = `removing ${machine} from etcd "${member.cluster}"`;
    await operation.mutate['etcd.remove'](member, summary, zone);
  }
}
