import { MINUTE } from '../../domain/durations.ts';
import { drainSteps, type RemovePlan } from '../../domain/plans/node/remove.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { waitOrAskToTerminateMachine } from './terminate-fallback.ts';

type Machine = Pick<RemovePlan, 'instanceId' | 'machine'>;

const stateOf = async (operation: Operation, { instanceId, machine }: Machine): Promise<string> => {
  const summary = `reading the EC2 instance state of ${machine}`;
  return (await operation.read['instance.look']({ instanceId }, summary)).state;
};

/**
 * True if the instance is running or pending. A node that stops reporting may only be partitioned from the network, so
 * this asks EC2.
 */
export async function isMachineRunning(operation: Operation, machine: Machine): Promise<boolean> {
  if (machine.instanceId === '') return false;
  const state = await stateOf(operation, machine);
  return state === 'running' || state === 'pending';
}

/**
 * Releases the pods of a machine that is not running. A terminated machine needs nothing, because its node is deleted.
 * A stopped one could start again, so its node is first marked out of service.
 *
 * @returns false if the pods are still there; they disappear when the machine is deleted
 */
export async function releasePodsOfStoppedMachine(operation: Operation, plan: RemovePlan): Promise<boolean> {
  const { instanceId, machine, node = '', zone } = plan;
  const state = await stateOf(operation, plan);
  if (state === 'terminated' || state === 'shutting-down') return false;
  const timeouts = {
    giveUpMs: 15 * MINUTE,
    progressMs: 2 * MINUTE,
    then: 'you are asked to wait, terminate the machine anyway, or abort',
  };
  const hasStopped = await waitOrAskToTerminateMachine(operation, machine, () =>
    operation.waitOrThrow['instance.state'](
      { instanceId, until: 'stopped' },
      { ...timeouts, what: `machine ${machine} to stop` },
    ),
  );
  if (!hasStopped) return false;
  await applyPlan(operation, drainSteps(plan).off);
  const what = `Kubernetes to delete the pods of ${machine}`;
  return waitOrAskToTerminateMachine(operation, machine, () =>
    operation.waitOrThrow['node.empty']({ node, instanceId }, { ...timeouts, what, zone }),
  );
}
