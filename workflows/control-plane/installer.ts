/**
 * The workflows of `zonewright control-plane`. They run on a temporary Temporal that ends with the command, so they are
 * no operations, and keep no undos. Their resources belong to the installation, whose record the command has written
 * beforehand: the next command finds them by their tags, and completes or deletes them.
 */
import { ApplicationFailure, scheduleActivity, workflowInfo } from '@temporalio/workflow';
import { INSTALLER_NAMESPACE, type Installation } from '../../domain/control-plane/installation.ts';
import { CONTROL_PLANE_TAG } from '../../domain/control-plane/machine.ts';
import { MINUTE } from '../../domain/durations.ts';
import { OPERATION_OWNED_KINDS } from '../../domain/operations/terminated.ts';
import {
  dependencyLayers,
  requireOutput,
  resolveOutputs,
  type PlannedStep,
  type StepOutputs,
} from '../../domain/plan.ts';
import { ADDRESS_STEP, lastingSteps, machineSteps } from '../../domain/plans/control-plane/steps.ts';
import { TASK_QUEUES } from '../../domain/queues.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { scheduleMutation } from '../runtime/activities.ts';
import { RESOURCE_HANDLER_ACTIVITY_OPTIONS } from '../runtime/retries.ts';

const REMOVAL_GIVE_UP_MS = 15 * MINUTE;

/** Creates the resources that are missing, and replaces the instance. */
export async function launchControlPlane(
  installation: Installation,
  userData: string,
): Promise<Pick<Installation, 'resources' | 'address'>> {
  refuseOutsideInstaller();
  const lasting = await createMissing(installation, lastingSteps(installation), new Map());
  // Two Temporal servers must never run the same operations.
  await remove(installation.id, ['instance']);
  const refs = await createMissing(installation, machineSteps(installation, userData), lasting);
  return {
    resources: Object.fromEntries([...refs].map(([step, { id }]) => [step, id])),
    address: requireOutput(refs, ADDRESS_STEP, 'publicIp'),
  };
}

/** Deletes the resources of an installation, or of an interrupted bake of its image. */
export async function removeControlPlane(owner: string): Promise<void> {
  refuseOutsideInstaller();
  await remove(owner, ['instance']);
  await remove(owner, OPERATION_OWNED_KINDS);
}

/** No approval policy covers these workflows, so they must run only with the credentials of the user who starts them. */
function refuseOutsideInstaller(): void {
  const { namespace, workflowType } = workflowInfo();
  if (namespace !== INSTALLER_NAMESPACE)
    throw ApplicationFailure.nonRetryable(
      `Only "zonewright control-plane" can start ${workflowType}`,
      'InvalidInput',
    );
}

async function createMissing(
  installation: Installation,
  steps: readonly PlannedStep[],
  earlier: StepOutputs,
): Promise<StepOutputs> {
  const { id, environment, resources } = installation;
  const refs = new Map(earlier);
  for (const { step, kind, name, plan, summary } of dependencyLayers(steps, new Set(earlier.keys())).flat()) {
    const input = {
      owner: { environment, operation: id, step, incarnation: 1, name },
      plan: resolveOutputs(plan, refs),
      tags: { [CONTROL_PLANE_TAG]: environment },
      lease: { none: id },
      // If a killed command has left a duplicate, the recorded resource is the one that stays.
      ...(step in resources && { known: { id: resources[step] } }),
    };
    const options = { ...RESOURCE_HANDLER_ACTIVITY_OPTIONS, taskQueue: TASK_QUEUES.aws, summary };
    const known = await scheduleActivity<{ id: string }>(`${kind}.create`, [input], options);
    await scheduleActivity(`${kind}.ready`, [{ ...input, known }], options);
    refs.set(step, known);
  }
  return refs;
}

async function remove(operation: string, kinds: readonly Kind[]): Promise<void> {
  const deadline = Date.now() + REMOVAL_GIVE_UP_MS;
  for (;;) {
    const left = await scheduleMutation['sweep.remove'](
      { scope: { operation }, kinds },
      { lease: { none: operation } },
      RESOURCE_HANDLER_ACTIVITY_OPTIONS,
    );
    if (left.length === 0) return;
    if (Date.now() < deadline) continue;
    const named = left.map(({ kind, id, because }) => `${kind} ${id}${because ? ` (${because})` : ''}`);
    throw ApplicationFailure.nonRetryable(`Cannot delete ${named.join(', ')}`, 'Leftover');
  }
}
