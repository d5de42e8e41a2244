/**
 * Joins worker nodes together, without a user.
 *
 * 1. Launch the instances. If EC2 has no capacity for a node, try its other availability zones, and then go on without it.
 * 2. Create their routes and memberships while they boot.
 * 3. Sign their certificates, and undo the refused launches.
 * 4. Run a test pod on each node.
 * 5. Make the nodes schedulable.
 *
 * A node whose instance dies in step 1, or that fails or falls behind in steps 3 to 5, is deleted, and the others go on.
 * Any other failure rolls back the whole batch.
 */
import { TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import type { FailureType } from '../../domain/errors.ts';
import { isCapacityError } from '../../domain/failures/capacity.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { InputOf } from '../../domain/operations.ts';
import type { NodeJoinResult } from '../../domain/operations/node.ts';
import { dependenciesOf, requireOutput, type PlannedStep, type StepOutputs } from '../../domain/plan.ts';
import type { JoinsPlan } from '../../domain/plans/node/join-batch.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { Kind } from '../../domain/resources/index.ts';
import { truncate } from '../../domain/text/truncate.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { continueAsNewIfHistoryIsLong } from '../runtime/continue-as-new.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation, RollbackOutcome } from '../runtime/operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { applyPlan } from '../runtime/steps.ts';
import { checkWorkerNodeHealth, testPodOf, waitForApiServer } from '../shared/joins.ts';
import { createManifestEditor, type ManifestEditor } from '../shared/zone-manifest.ts';
import { findFailedNodes, NODE_FAILURES, type FailedNode } from './failed-nodes.ts';

type Input = InputOf<'NodeJoin'>;
type Refs = Readonly<Record<string, NonNullable<ReturnType<StepOutputs['get']>>>>;

export interface BatchProgress {
  /** The nodes whose instances have launched, and which have not failed since. */
  readonly joins: readonly JoinPlan[];
  /** The steps of the launches that EC2 has refused. */
  readonly refused: readonly string[];
  readonly refs: Refs;
  readonly finishedStages: number;
  /** Why planned nodes are missing from `joins`. */
  readonly shortfalls: readonly string[];
  /** For each planned node, the name under which it has launched. */
  readonly names: readonly (string | null)[];
}

/** A run must have room for one more stage of 20 nodes, and for their rollback. */
const MAX_EVENTS_BEFORE_STAGE = 300;

/** EC2 reports a lack of capacity in its response, or by terminating the pending instance. */
const REFUSALS: readonly FailureType[] = ['CloudRefused', 'MachineFailed'];

export const joinBatch = (
  operation: Operation<BatchProgress>,
  input: Input,
  { others = [], alternatives = [], ...first }: JoinsPlan,
): Promise<NodeJoinResult> =>
  operation.withFailurePolicy('roll-back', async () => {
    const nodes = [first, ...others].map((join, at) => [join, ...(alternatives[at] ?? [])]);
    await waitForApiServer(operation, input.zone);
    const ledger = await holdManifest(operation, input, nodes.flat());
    const launches = await Promise.all(nodes.map((choices) => launchNode(operation, ledger, choices)));
    return runStages(operation, input, ledger, progressAfter(launches));
  });

export const resumeBatch = (
  operation: Operation<BatchProgress>,
  input: Input,
  progress: BatchProgress,
): Promise<NodeJoinResult> =>
  operation.withFailurePolicy('roll-back', async () =>
    runStages(operation, input, await holdManifest(operation, input, progress.joins), progress),
  );

/** After a rollback, a manifest editor removes only the entries that it has written itself. */
export async function forgetStepsOfEarlierRuns(
  operation: Operation,
  input: Input,
  { undone, stuck }: RollbackOutcome,
): Promise<void> {
  const gone = undone.filter((step) => !stuck.includes(step));
  if (input.earlier && gone.length > 0) await createManifestEditor(operation, input).forget(gone);
}

async function holdManifest(
  operation: Operation,
  input: Input,
  joins: readonly JoinPlan[],
): Promise<ManifestEditor> {
  const ledger = createManifestEditor(
    operation,
    input,
    joins.flatMap(({ steps }) => steps),
  );
  await ledger.hold();
  return ledger;
}

interface Launch {
  readonly refused: readonly string[];
  /** Absent if EC2 has refused every choice, or has terminated the instance. */
  readonly launched?: { readonly join: JoinPlan; readonly refs: StepOutputs };
  readonly refusal?: TemporalFailure | undefined;
}

async function launchNode(
  operation: Operation,
  ledger: ManifestEditor,
  choices: readonly JoinPlan[],
): Promise<Launch> {
  const refused: string[] = [];
  let refusal: TemporalFailure | undefined;
  for (const join of choices) {
    const steps = launchSteps(join);
    const options = { ledger, refs: new Map(Object.entries(join.uses)), rethrown: REFUSALS };
    try {
      return { refused, launched: { join, refs: await applyPlan(operation, steps, options) } };
    } catch (error) {
      if (!(error instanceof TemporalFailure)) throw error;
      refused.push(...steps.map(({ step }) => step));
      if (isCapacityError(reasonOf(error))) refusal ??= error;
      // Try no other availability zone: a wrong setting, such as the volume's KMS key, would fail there too.
      else if (failureType(error) === 'MachineFailed') return { refused, refusal: error };
      // The failure policy ends the operation, which also stops the other launches.
      else return operation.askOnFailure(instanceStep(join.machine.name), () => Promise.reject(error));
    }
  }
  return { refused, refusal };
}

/** The instance, and what it needs first, such as a data volume. */
function launchSteps({ steps }: JoinPlan): PlannedStep[] {
  const needs = steps.filter(({ kind }) => kind === 'instance').flatMap(dependenciesOf);
  return steps.filter(({ kind, step }) => kind === 'instance' || needs.includes(step));
}

/** Throws EC2's refusal if no node has launched. */
function progressAfter(launches: readonly Launch[]): BatchProgress {
  const launched = launches.flatMap((one) => one.launched ?? []);
  const refusals = launches.flatMap(({ refusal }) => refusal ?? []);
  if (launched.length === 0) throw refusals[0]!;
  return {
    joins: launched.map(({ join }) => join),
    refused: launches.flatMap(({ refused }) => refused),
    refs: Object.fromEntries(launched.flatMap(({ refs }) => [...refs])),
    finishedStages: 0,
    shortfalls: refusals
      .slice(0, 1)
      .map((first) => `${refusals.length} of ${launches.length} nodes did not launch: ${reasonOf(first)}`),
    names: launches.map((one) => one.launched?.join.machine.name ?? null),
  };
}

async function runStages(
  operation: Operation<BatchProgress>,
  input: Input,
  ledger: ManifestEditor,
  start: BatchProgress,
): Promise<NodeJoinResult> {
  let progress = start;
  const refs = new Map(Object.entries(start.refs));
  const createAllBut = async (
    later: readonly Kind[],
    joins: readonly JoinPlan[],
    rethrown: readonly FailureType[] = [],
  ): Promise<void> => {
    const steps = joins.flatMap((join) => join.steps).filter(({ kind }) => !later.includes(kind));
    const made = await applyPlan(operation, steps, { ledger, refs, rethrown, continuesPlan: true });
    for (const [step, ref] of made) refs.set(step, ref);
  };
  const forEachNode = async (task: (join: JoinPlan) => Promise<unknown>): Promise<void> => {
    const failed = await findFailedNodes(operation, progress.joins, task);
    await deleteFailedNodes(operation, input, ledger, failed);
    progress = progressWithout(failed, progress);
  };
  const stages = [
    () => createAllBut(['machine-certificates', 'node', 'node-admission'], progress.joins),
    () =>
      inParallel(
        forEachNode((join) => createAllBut(['node-admission'], [join], NODE_FAILURES)),
        undoAndForget(operation, ledger, start.refused),
      ),
    () => forEachNode((join) => checkWorkerNodeHealth(operation, join, refs, operation.waitOrThrow)),
    () => forEachNode((join) => createAllBut([], [join], NODE_FAILURES)),
  ];
  for (const [at, stage] of [...stages.entries()].slice(start.finishedStages)) {
    const checkpoint = { ...progress, refs: Object.fromEntries(refs), finishedStages: at };
    if (operation.checkpoint?.finishedStages !== at)
      await continueAsNewIfHistoryIsLong(operation, checkpoint, MAX_EVENTS_BEFORE_STAGE);
    await stage();
  }
  operation.commit(`${namesOf(progress.joins).join(', ')} joined`);
  const result = resultOf(input, progress, refs);
  if (result.shortfall) operation.status.step('missing nodes', { state: 'failed', error: result.shortfall });
  return result;
}

const namesOf = (joins: readonly JoinPlan[]): string[] => joins.map(({ machine }) => machine.name);

function progressWithout(failed: readonly FailedNode[], progress: BatchProgress): BatchProgress {
  if (failed[0] === undefined) return progress;
  const gone = failed.map(({ join }) => join);
  const reason = truncate(reasonOf(failed[0].failure), 500);
  return {
    ...progress,
    joins: progress.joins.filter((join) => !gone.includes(join)),
    shortfalls: [...progress.shortfalls, `${namesOf(gone).join(', ')} did not become healthy: ${reason}`],
  };
}

function resultOf(
  { zone, interrupted }: Input,
  { joins, shortfalls, names }: BatchProgress,
  refs: StepOutputs,
): NodeJoinResult {
  const { name: machine, privateIp } = joins[0]!.machine;
  const machines = namesOf(joins);
  const notReplaced = interrupted?.filter((_, at) => !machines.includes(names[at] ?? ''));
  return {
    zone,
    machine,
    privateIp,
    instanceId: requireOutput(refs, instanceStep(machine)),
    machines,
    ...(shortfalls.length > 0 && {
      shortfall: shortfalls.join('; '),
      notReplaced: notReplaced?.map(({ instanceId }) => instanceId),
    }),
  };
}

async function deleteFailedNodes(
  operation: Operation,
  { zone }: Input,
  ledger: ManifestEditor,
  failed: readonly FailedNode[],
): Promise<void> {
  for (const { join } of failed)
    await operation.mutate['pod.remove'](testPodOf(join), 'deleting the test pod of a failed node', zone);
  const steps = failed.flatMap(({ join }) => join.steps.map(({ step }) => step));
  await undoAndForget(operation, ledger, steps);
}

async function undoAndForget(
  operation: Operation,
  ledger: ManifestEditor,
  steps: readonly string[],
): Promise<void> {
  if (steps.length === 0) return;
  const stuck = await operation.undoStepsNow(
    steps.map((step) => ({ step })),
    10 * MINUTE,
  );
  if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
  await ledger.forget(steps);
}
