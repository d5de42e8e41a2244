import { MINUTE } from '../../domain/durations.ts';
import { drainSteps, type RemovePlan } from '../../domain/zone/operations/remove.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { orTerminate } from './terminate-fallback.ts';

type Machine = Pick<RemovePlan, 'instanceId' | 'machine'>;

const stateOf = async (operation: Operation, { instanceId, machine }: Machine): Promise<string> => {
  const summary = `looking at the machine ${machine}`;
  return (await operation.look('instance.look', { instanceId }, summary)).state;
};

/**
 * True for a machine that runs or may yet; false for one that is off for good or at least stands still. A node that
 * reports nothing may only be cut off: EC2 alone can say this.
 */
export async function isAlive(operation: Operation, machine: Machine): Promise<boolean> {
  if (machine.instanceId === '') return false;
  const state = await stateOf(operation, machine);
  return state === 'running' || state === 'pending';
}

/**
 * Takes the pods from a machine that is off. One that is terminated takes its node with it; any other could come back,
 * so Kubernetes is told first that it does not.
 *
 * @returns false when they are still there, and go with the machine
 */
export async function takeFromDead(operation: Operation, plan: RemovePlan): Promise<boolean> {
  const { instanceId, machine, node = '', zone } = plan;
  const state = await stateOf(operation, plan);
  if (state === 'terminated' || state === 'shutting-down') return false;
  const patience = {
    giveUpMs: 15 * MINUTE,
    progressMs: 2 * MINUTE,
    then: 'a person decides: wait, terminate it all the same, or abort',
  };
  const stands = await orTerminate(operation, machine, () =>
    operation.within(
      'instance.state',
      { instanceId, until: 'stopped' },
      { ...patience, what: `machine ${machine} to stand still` },
    ),
  );
  if (!stands) return false;
  await applyPlan(operation, drainSteps(plan).off);
  const what = `Kubernetes to take the pods of ${machine} away`;
  return orTerminate(operation, machine, () =>
    operation.within('node.empty', { node, instanceId }, { ...patience, what, zone }),
  );
}
