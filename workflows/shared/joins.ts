/** Joins machines to an active zone. Shared by all operations that add machines. */
import { MINUTE } from '../../domain/durations.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { requireOutput, type StepOutputs, type PlannedStep } from '../../domain/plan.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import type { WorkerNodeBatch } from '../../domain/plans/zone/waves.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan, type StepRecorder } from '../runtime/steps.ts';
import { createManifestEditor } from './zone-manifest.ts';

/** History length, in events, at which an operation continues as new before it joins the next batch of workers. */
export const MAX_HISTORY_EVENTS_BEFORE_JOIN = 300;

/**
 * Joins several workers concurrently. None becomes schedulable until a test pod has answered on all of them.
 *
 * @param hash hash of the plan that this batch of workers belongs to
 * @param refs existing resources of the zone that the steps refer to
 */
export async function joinWorkerNodeBatch(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  { machines, steps, hash }: WorkerNodeBatch & { readonly hash: string },
  refs: StepOutputs,
): Promise<void> {
  await waitForApiServer(operation, place.zone);
  const launched = await launchMachines(operation, place, steps, refs);
  await operation.runConcurrently(
    ...machines.map((machine) => () => checkWorkerNodeHealth(operation, { machine, hash }, launched.refs)),
  );
  await makeNodesSchedulable(operation, steps, launched);
  operation.commit(`${machines.map(({ name }) => name).join(', ')} have joined`);
}

interface LaunchedMachines {
  readonly refs: StepOutputs;
  /** Records further steps in the zone manifest. */
  readonly ledger: StepRecorder;
}

const admitsNode = ({ kind }: PlannedStep): boolean => kind === 'node-admission';

/** Creates machines and their resources. Their nodes stay tainted until `makeNodesSchedulable`. */
export async function launchMachines(
  operation: Operation,
  place: { readonly zone: string; readonly bucket: string },
  steps: readonly PlannedStep[],
  refs: StepOutputs,
): Promise<LaunchedMachines> {
  const ledger = createManifestEditor(operation, place, steps);
  await ledger.hold();
  const creating = steps.filter((step) => !admitsNode(step));
  return { ledger, refs: await applyPlan(operation, creating, { ledger, refs }) };
}

export const makeNodesSchedulable = (
  operation: Operation,
  steps: readonly PlannedStep[],
  launched: LaunchedMachines,
): Promise<StepOutputs> => applyPlan(operation, steps.filter(admitsNode), launched);

/** Waits until the API server is ready. Called before launching a machine, whose join cannot be confirmed without it. */
export const waitForApiServer = (operation: Operation, zone: string) =>
  operation.waitFor['apiserver.ready'](
    {},
    {
      what: 'the API server to be ready',
      giveUpMs: 10 * MINUTE,
      progressMs: MINUTE,
      zone,
    },
  );

export const testPodOf = ({
  machine,
  hash,
}: Pick<JoinPlan, 'machine' | 'hash'>): { readonly name: string } => ({
  name: `join-${machine.name}-${hash.slice(0, 8)}`,
});

/**
 * Health check of a worker: the node is ready, and the border reaches a test pod on it over the new routes.
 *
 * @param wait `operation.waitOrThrow` leaves a failed check to the caller
 */
export async function checkWorkerNodeHealth(
  operation: Operation,
  { machine, hash }: Pick<JoinPlan, 'machine' | 'hash'>,
  refs: StepOutputs,
  wait: Operation['waitFor'] = operation.waitFor,
) {
  const { zone } = operation.input;
  const instanceId = requireOutput(refs, instanceStep(machine.name));
  if (machine.role !== 'worker' || zone === undefined) return undefined;
  const node = nodeName({ instanceId, role: machine.role });
  await wait['node.ready']({ node, instanceId }, { what: `node ${node} to be ready`, zone });
  const probe = testPodOf({ machine, hash });
  operation.afterFailure(async ({ kept }) => {
    if (!kept)
      await operation.mutateNonCancellable['pod.remove'](probe, 'deleting the test pod after a failure', {
        zone,
      });
  });
  const answered = await wait['pod.answers'](
    { ...probe, node },
    { what: `a pod on ${machine.name} to answer`, zone },
  );
  await operation.mutate['pod.remove'](probe, 'deleting the test pod', zone);
  return answered;
}
