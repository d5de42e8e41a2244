/**
 * Joins worker nodes together, without a user.
 *
 * 1. Launch the instances. If EC2 has no capacity for a node, try its other availability zones, and then go on without it.
 * 2. Create their routes and memberships while they boot.
 * 3. Sign their certificates, and undo the refused launches.
 * 4. Run a test pod on each node.
 * 5. Make the nodes schedulable.
 *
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
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { continueAsNewIfHistoryIsLong } from '../runtime/continue-as-new.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import type { Operation, RollbackOutcome } from '../runtime/operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { applyPlan } from '../runtime/steps.ts';
import { checkWorkerNodeHealth, waitForApiServer } from '../shared/joins.ts';
import { createManifestEditor, type ManifestEditor } from '../shared/zone-manifest.ts';

type Input = InputOf<'NodeJoin'>;
type Refs = Readonly<Record<string, NonNullable<ReturnType<StepOutputs['get']>>>>;

export interface BatchProgress {
  /** The nodes whose instances have launched. */
  readonly joins: readonly JoinPlan[];
  /** The steps of the launches that EC2 has refused. */
  readonly refused: readonly string[];
  readonly refs: Refs;
  readonly finishedStages: number;
  readonly lacking: Pick<NodeJoinResult, 'shortfall' | 'notReplaced'>;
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
    return runStages(operation, input, ledger, progressAfter(launches, input));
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
  /** Absent if EC2 has refused every choice. */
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
      // The failure policy ends the operation, which also stops the other launches.
      if (!isCapacityError(reasonOf(error)))
        return operation.askOnFailure(instanceStep(join.machine.name), () => Promise.reject(error));
      refused.push(...steps.map(({ step }) => step));
      refusal ??= error;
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
function progressAfter(launches: readonly Launch[], { interrupted }: Input): BatchProgress {
  const launched = launches.flatMap((one) => one.launched ?? []);
  const refusals = launches.flatMap(({ refusal }) => refusal ?? []);
  if (launched.length === 0) throw refusals[0]!;
  const lacking = refusals[0] && {
    shortfall: `${refusals.length} of ${launches.length} nodes did not launch: ${reasonOf(refusals[0])}`,
    notReplaced: interrupted?.filter((_, at) => launches[at]?.refusal).map(({ instanceId }) => instanceId),
  };
  return {
    joins: launched.map(({ join }) => join),
    refused: launches.flatMap(({ refused }) => refused),
    refs: Object.fromEntries(launched.flatMap(({ refs }) => [...refs])),
    finishedStages: 0,
    lacking: lacking ?? {},
  };
}

async function runStages(
  operation: Operation<BatchProgress>,
  { zone }: Input,
  ledger: ManifestEditor,
  progress: BatchProgress,
): Promise<NodeJoinResult> {
  const { joins, refused, lacking } = progress;
  let refs: StepOutputs = new Map(Object.entries(progress.refs));
  const createAllBut = async (...later: readonly Kind[]): Promise<void> => {
    const steps = joins.flatMap((join) => join.steps).filter(({ kind }) => !later.includes(kind));
    refs = await applyPlan(operation, steps, { ledger, refs, continuesPlan: true });
  };
  const stages = [
    () => createAllBut('machine-certificates', 'node', 'node-admission'),
    () => inParallel(createAllBut('node-admission'), undoRefusedLaunches(operation, ledger, refused)),
    () =>
      operation.runConcurrently(...joins.map((join) => () => checkWorkerNodeHealth(operation, join, refs))),
    () => createAllBut(),
  ];
  for (const [at, stage] of [...stages.entries()].slice(progress.finishedStages)) {
    const checkpoint = { ...progress, refs: Object.fromEntries(refs), finishedStages: at };
    if (operation.checkpoint?.finishedStages !== at)
      await continueAsNewIfHistoryIsLong(operation, checkpoint, MAX_EVENTS_BEFORE_STAGE);
    await stage();
  }
  const { name: machine, privateIp } = joins[0]!.machine;
  const machines = joins.map((join) => join.machine.name);
  operation.commit(`${machines.join(', ')} joined`);
  return {
    zone,
    machine,
    privateIp,
    instanceId: requireOutput(refs, instanceStep(machine)),
    machines,
    ...lacking,
  };
}

async function undoRefusedLaunches(
  operation: Operation,
  ledger: ManifestEditor,
  refused: readonly string[],
): Promise<void> {
  if (refused.length === 0) return;
  const stuck = await operation.undoStepsNow(
    refused.map((step) => ({ step })),
    10 * MINUTE,
  );
  if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
  await ledger.forget(refused);
}
