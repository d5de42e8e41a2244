/**
 * Joins worker nodes without a user. If EC2 has no capacity for a node, it launches in another availability zone. A node
 * that cannot launch, fails or falls behind is deleted, and the others go on. Any other failure rolls back the whole batch.
 */
import { MINUTE } from '../../../domain/durations.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import type { InputOf } from '../../../domain/operations.ts';
import type { NodeJoinResult } from '../../../domain/operations/node.ts';
import type { PlannedStep, StepOutputs } from '../../../domain/plan.ts';
import type { JoinsPlan } from '../../../domain/plans/node/join-batch.ts';
import type { JoinPlan } from '../../../domain/plans/node/join.ts';
import { truncate } from '../../../domain/text/truncate.ts';
import { continueAsNewIfHistoryIsLong } from '../../runtime/continue-as-new.ts';
import { incompleteRollbackFailure } from '../../runtime/ending.ts';
import type { Operation, RollbackOutcome } from '../../runtime/operation.ts';
import { inParallel } from '../../runtime/parallel.ts';
import { createManifestEditor, type ManifestEditor } from '../../shared/zone-manifest.ts';
import { testPodOf } from './checks.ts';
import { findFailedNodes, NODE_FAILURES, type FailedNode } from './failed-nodes.ts';
import {
  Join,
  MAX_HISTORY_EVENTS_BEFORE_JOIN,
  type HealthCheck,
  type Resources,
  type StageName,
} from './join.ts';
import { launchNode, type Launch } from './launch-node.ts';

type Input = InputOf<'NodeJoin'>;
type Refs = Readonly<Record<string, NonNullable<ReturnType<StepOutputs['get']>>>>;

export interface BatchProgress {
  /** The nodes whose instances have launched, and which have not failed since. */
  readonly joins: readonly JoinPlan[];
  /** The steps of the launches that EC2 has refused. */
  readonly refused: readonly string[];
  readonly refs: Refs;
  /** An index into `CHECKPOINTS`. */
  readonly finishedStages: number;
  /** Why planned nodes are missing from `joins`. */
  readonly shortfalls: readonly string[];
  /** For each planned node, the name under which it has launched. */
  readonly names: readonly (string | null)[];
}

/** The stages before which a batch can continue as new. Open operations store an index, so add stages only at the end. */
const CHECKPOINTS: readonly StageName[] = ['connect', 'register', 'check', 'admit'];

export class AnyNodeMayJoin extends Join {
  declare readonly operation: Operation<BatchProgress>;
  readonly #input: Input;
  /** Until the launch: for each node, its join and those to try instead. */
  #choices: readonly (readonly JoinPlan[])[] = [];
  #progress: BatchProgress;

  private constructor(
    operation: Operation<BatchProgress>,
    input: Input,
    progress: BatchProgress,
    next: StageName,
  ) {
    super(operation, input, Object.entries(progress.refs), next);
    this.#input = input;
    this.#progress = progress;
  }

  static begin(
    operation: Operation<BatchProgress>,
    input: Input,
    { others = [], alternatives = [], ...first }: JoinsPlan,
  ): AnyNodeMayJoin {
    const nothing = { joins: [], refused: [], refs: {}, finishedStages: 0, shortfalls: [], names: [] };
    const join = new AnyNodeMayJoin(operation, input, nothing, 'prepare');
    join.#choices = [first, ...others].map((one, at) => [one, ...(alternatives[at] ?? [])]);
    return join;
  }

  static resume(operation: Operation<BatchProgress>, input: Input, progress: BatchProgress): AnyNodeMayJoin {
    return new AnyNodeMayJoin(operation, input, progress, CHECKPOINTS[progress.finishedStages]!);
  }

  get machines(): readonly JoinPlan[] {
    return this.#progress.joins;
  }

  protected get steps(): readonly PlannedStep[] {
    return [...this.#choices.flat(), ...this.machines].flatMap(({ steps }) => steps);
  }

  override async enter(stage: StageName): Promise<void> {
    await super.enter(stage);
    const finishedStages = CHECKPOINTS.indexOf(stage);
    if (finishedStages < 0 || this.operation.checkpoint?.finishedStages === finishedStages) return;
    const checkpoint = { ...this.#progress, refs: Object.fromEntries(this.refs), finishedStages };
    await continueAsNewIfHistoryIsLong(this.operation, checkpoint, MAX_HISTORY_EVENTS_BEFORE_JOIN);
  }

  async launch(): Promise<void> {
    const launches = this.#choices.map((choices) => launchNode(this.operation, this.ledger, choices));
    this.#progress = progressAfter(await Promise.all(launches));
    this.#choices = [];
    for (const [step, ref] of Object.entries(this.#progress.refs)) this.refs.set(step, ref);
  }

  createForAll(resources: Resources): Promise<void> {
    return this.create(this.steps, resources, { continuesPlan: true });
  }

  /** The refused launches are undone while the nodes boot. */
  async createForEach(resources: Resources): Promise<void> {
    const options = { rethrown: NODE_FAILURES, continuesPlan: true };
    await inParallel(
      this.#forEachNode(({ steps }) => this.create(steps, resources, options)),
      undoAndForget(this.operation, this.ledger, this.nextStage === 'register' ? this.#progress.refused : []),
    );
  }

  checkEach(check: HealthCheck): Promise<void> {
    return this.#forEachNode((join) => check(join, this.operation.waitOrThrow));
  }

  commit(): NodeJoinResult {
    const machines = this.names();
    const { shortfalls, names } = this.#progress;
    this.operation.commit(`${machines.join(', ')} joined`);
    if (shortfalls.length === 0) return { ...this.result(), machines };
    const shortfall = shortfalls.join('; ');
    this.operation.status.step('missing nodes', { state: 'failed', error: shortfall });
    const notReplaced = this.#input.interrupted?.filter((_, at) => !machines.includes(names[at] ?? ''));
    return { ...this.result(), machines, shortfall, notReplaced: notReplaced?.map((one) => one.instanceId) };
  }

  async #forEachNode(task: (join: JoinPlan) => Promise<unknown>): Promise<void> {
    const failed = await findFailedNodes(this.operation, this.machines, task, this.#input.scaleUp?.giveUpMs);
    await deleteFailedNodes(this.operation, this.#input, this.ledger, failed);
    this.#progress = progressWithout(failed, this.#progress);
  }
}

/** After a rollback, a manifest editor removes only the entries that it has written itself. */
export async function forgetStepsOfEarlierRuns(
  operation: Operation,
  input: Input,
  { undone, stuck }: RollbackOutcome,
): Promise<void> {
  const gone = undone.filter((step) => !stuck.includes(step));
  if (input.earlier && gone.length > 0) await createManifestEditor(operation, input).forget(gone);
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
