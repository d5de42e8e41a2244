/**
 * Runs the steps of a plan. Each step creates one resource through the activity `<kind>.create`, after registering
 * `<kind>.delete` as its undo. The handlers by kind are in `activities/index.ts` and `activities/zone.ts`.
 */
import { isCancellation, scheduleActivity, TemporalFailure } from '@temporalio/workflow';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import { ZonewrightError, type FailureType } from '../../domain/errors.ts';
import {
  dependenciesOf,
  dependencyLayers,
  resolveOutputs,
  type PlannedStep,
  type StepOutputs,
} from '../../domain/plan.ts';
import { ZONEWRIGHT_VERSION } from '../../domain/release.ts';
import { resources, type Kind } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { assertPlanApproved } from './approval.ts';
import { failureType } from './failure-types.ts';
import type { Operation } from './operation.ts';
import { withTaskQueue, taskQueueForKind } from './queues.ts';
import { describeWaitWithDeadline, waitUntilResourceReady } from './readiness.ts';
import { RESOURCE_HANDLER_ACTIVITY_OPTIONS, UNDO_ACTIVITY_OPTIONS } from './retries.ts';
import { isHistoryLong } from './continue-as-new.ts';
import type { UndoEntry } from './undo.ts';
import { scheduleWithNeededRights } from './admin-certificates.ts';

type Ref = Readonly<Record<string, unknown>> & { readonly id: string };

/** A step that has started, as the manifest records it: enough to describe and undo it later. */
export interface StartedStep {
  readonly step: string;
  readonly kind: Kind;
  readonly owner: Owner;
  readonly plan: unknown;
}
export type FinishedStep = StartedStep & { readonly ref: Ref };

/** Records the steps of a plan, usually in the zone manifest. */
export interface StepRecorder {
  /** Records that a step is starting. The step makes no request until this has returned. */
  readonly begin: (begun: StartedStep) => Promise<void>;
  /** Queues a finished step for the next write. */
  readonly note: (made: FinishedStep) => void;
  /** Returns once everything queued is written. */
  readonly written: () => Promise<void>;
}

export interface ApplyPlanOptions {
  /** Outputs of earlier steps that this plan uses. */
  readonly refs?: StepOutputs;
  /** If true, the plan's resources are deleted when the operation ends, even if it succeeds. */
  readonly temporary?: boolean;
  /** Attempt number in the resources' identity. Increment it to create new resources instead of reusing earlier ones. */
  readonly incarnation?: number;
  /** Failures that are left to the caller, instead of the operation's failure policy. */
  readonly rethrown?: readonly FailureType[];
  /** If true, a step with `undoneLast` is also undone after the steps of the operation's earlier plans. */
  readonly continuesPlan?: boolean;
  /** Where to record the steps, for resources that outlive the operation. */
  readonly ledger?: StepRecorder;
  /**
   * For plans that grow with the zone. Once the history is long, no further step starts, and this is called with the
   * outputs so far. The next run passes those outputs as `refs`, which skips their steps.
   */
  readonly continueAsNew?: (finished: StepOutputs) => Promise<void>;
}

/** Thrown by a plan step that is postponed until after continue-as-new. */
class LeftToNextRun extends Error {}

/**
 * Runs each step as soon as its dependencies are done. After a failure that is not retried, running steps finish, no new
 * step starts, and the failure is thrown.
 */
export function applyPlan(
  operation: Operation,
  steps: readonly PlannedStep[],
  options: ApplyPlanOptions = {},
): Promise<StepOutputs> {
  const plan = applySteps(operation, steps, options);
  operation.undos.trackPlan(plan);
  return plan;
}

async function applySteps(
  operation: Operation,
  all: readonly PlannedStep[],
  options: ApplyPlanOptions,
): Promise<StepOutputs> {
  assertPlanApproved(operation);
  const refs = new Map<string, Ref>(options.refs ?? []);
  const steps = all.filter(({ step }) => !refs.has(step));
  let begun = 0;
  const running = new Map<string, Promise<void>>();
  const lowest = operation.undos.nextLayer;
  const last = options.continuesPlan ? 0 : lowest;
  const known = new Set(refs.keys());
  const local = steps.map((step) => ({
    step,
    needs: dependenciesOf(step).filter((name) => !known.has(name)),
  }));
  for (const { step } of local) operation.status.step(step.step, { state: 'waiting', summary: step.summary });
  for (const [depth, layer] of dependencyLayers(steps, known).entries()) {
    for (const step of layer) {
      const needs = local.find((one) => one.step === step)?.needs ?? [];
      const task = Promise.all(needs.map((name) => running.get(name))).then(async () => {
        // Every run starts at least one step, so that the plan always makes progress.
        if (options.continueAsNew && begun > 0 && isHistoryLong()) throw new LeftToNextRun();
        begun += 1;
        refs.set(
          step.step,
          await applyStep(operation, step, step.undoneLast ? last : lowest + 1 + depth, refs, options),
        );
      });
      task.catch(() => undefined); // handled by allSettled below
      running.set(step.step, task);
    }
  }
  const ended = await Promise.allSettled(running.values());
  const rejected = ended.flatMap((one) => (one.status === 'rejected' ? [one.reason as unknown] : []));
  const reasons = rejected.filter((reason) => !(reason instanceof LeftToNextRun));
  if (reasons.length === 0) {
    await options.ledger?.written();
    if (rejected.length > 0) await options.continueAsNew?.(refs);
    return refs;
  }
  // Throw a programming error first, because it must not cause a rollback; otherwise the failure that ended the operation.
  throw reasons.find((reason) => !isFailure(reason)) ?? operation.ending ?? reasons[0];
}

const isFailure = (reason: unknown): boolean =>
  reason instanceof TemporalFailure || reason instanceof ZonewrightError;

async function applyStep(
  operation: Operation,
  planned: PlannedStep,
  layer: number,
  refs: StepOutputs,
  options: ApplyPlanOptions,
): Promise<Ref> {
  await operation.waitIfPaused();
  const { step, kind, summary } = planned;
  const { zone } = operation.input;
  const plan = resolveOutputs(planned.plan, refs) as HandlerInput['plan'];
  let incarnation = options.incarnation ?? 1;
  const inputOf = (): HandlerInput => ({
    owner: ownerOf(operation, planned, incarnation),
    plan,
  });
  const register = () => {
    const entry: UndoEntry = {
      kind,
      input: inputOf(),
      layer,
      zone,
      temporary: options.temporary ?? false,
    };
    if (!planned.shared) operation.undos.add(entry);
    return entry;
  };
  let undo = register();
  const attempt = async (): Promise<Ref> => {
    operation.status.step(step, { state: 'running', summary });
    await options.ledger?.begin({ step, kind, owner: inputOf().owner, plan });
    try {
      return await createAndWait(operation, undo, planned);
    } catch (error) {
      if (isCancellation(error) || !UNRECOVERABLE.includes(failureType(error))) throw error;
      await scheduleActivity(
        `${kind}.delete`,
        [{ ...undo.input, lease: operation.lease }],
        withTaskQueue(taskQueueForKind(kind, zone), {
          ...UNDO_ACTIVITY_OPTIONS,
          summary: `removing failed ${step}`,
        }),
      );
      incarnation += 1;
      undo = register();
      throw error;
    }
  };
  const ref = await operation.askOnFailure(step, attempt, ...(options.rethrown ?? []));
  if (planned.shared) operation.undos.exclude(ref.id);
  operation.status.step(step, { state: 'done', made: ref.id });
  options.ledger?.note({ step, kind, owner: inputOf().owner, plan, ref });
  return ref;
}

/** Failure types after which the broken resource is deleted, so that a retry of the step creates a new one. */
const UNRECOVERABLE: readonly string[] = ['MachineFailed', 'Broken'] satisfies FailureType[];

/** Creates a resource and waits until it is ready, in two activities so that an abort can take effect between them. */
async function createAndWait(
  operation: Operation,
  undo: UndoEntry,
  { summary, tags }: PlannedStep,
): Promise<Ref> {
  const { status, machineGiveUpMs } = operation;
  const { kind, input } = undo;
  const { noun, waitsFor } = resources[kind];
  const taskQueue = taskQueueForKind(kind, operation.input.zone);
  const create = () =>
    scheduleWithNeededRights<Ref>(
      `${kind}.create`,
      { ...input, tags, lease: operation.lease },
      withTaskQueue(taskQueue, {
        ...RESOURCE_HANDLER_ACTIVITY_OPTIONS,
        ...(operation.stepGiveUpMs && { scheduleToCloseTimeout: operation.stepGiveUpMs }),
        ...(waitsFor === undefined ? {} : { scheduleToCloseTimeout: machineGiveUpMs }),
        summary,
      }),
      operation.input.zone,
    );
  undo.unanswered = true;
  const ref =
    waitsFor === undefined
      ? await create()
      : await status.whileWaiting(
          describeWaitWithDeadline(`${noun} (${input.owner.step}): ${waitsFor}`, machineGiveUpMs),
          create,
        );
  undo.unanswered = false;
  if (undo.temporary) undo.answeredAt = Date.now();
  undo.input = { ...input, known: ref } as HandlerInput;
  await waitUntilResourceReady(operation, kind, input, ref);
  return ref;
}

function ownerOf(operation: Operation, planned: PlannedStep, incarnation: number): Owner {
  const { environment, zone } = operation.input;
  return {
    environment,
    operation: operation.id,
    step: planned.step,
    incarnation,
    name: planned.name,
    ...(zone === undefined ? {} : { zone }),
    ...(planned.role === undefined ? {} : { role: planned.role }),
    version: ZONEWRIGHT_VERSION,
  };
}
