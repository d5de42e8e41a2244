import { isCancellation, scheduleActivity, TemporalFailure } from '@temporalio/workflow';
import type { HandlerInput } from '../../activities/runtime/handler-types.ts';
import { ZonewrightError, type FailureType } from '../../domain/errors.ts';
import { dependenciesOf, layersOf, resolveOutputs, type PlannedStep, type Refs } from '../../domain/plan.ts';
import { RELEASE } from '../../domain/release.ts';
import { resources, type Kind } from '../../domain/resources/index.ts';
import type { Owner } from '../../domain/resources/resource.ts';
import { mustBeApproved } from './approval.ts';
import { failureType } from './failure-types.ts';
import type { Operation } from './operation.ts';
import { onQueue, queueOf } from './queues.ts';
import { deadlineOf, untilReady } from './readiness.ts';
import { EFFECT, UNDO } from './retries.ts';
import { goOn, isLong } from './continue-as-new.ts';
import type { UndoEntry } from './undo.ts';

type Ref = Readonly<Record<string, unknown>> & { readonly id: string };

/** What a step is about to make, as a manifest keeps it: enough to describe and to undo it later. */
export interface Begun {
  readonly step: string;
  readonly kind: Kind;
  readonly owner: Owner;
  readonly plan: unknown;
}
export type Made = Begun & { readonly ref: Ref };

/** Where the steps of a plan are written down. */
export interface Ledger {
  /** Returns once it is written that a step is begun: only then is anything asked for. */
  readonly begin: (begun: Begun) => Promise<void>;
  /** Called after each step, in the order in which they end; in the next write at the latest. */
  readonly note: (made: Made) => void;
  /** Returns once all that was noted is written. */
  readonly written: () => Promise<void>;
}

export interface ApplyOptions {
  /** Outputs of earlier steps that this plan uses. */
  readonly refs?: Refs;
  /** Always undone at the end, also after success. */
  readonly temporary?: boolean;
  /** Which making this is; raised by a caller that deliberately makes the steps anew. */
  readonly incarnation?: number;
  /** Where it is written what is begun and made, for what outlives the operation. */
  readonly ledger?: Ledger;
  /**
   * For plans that grow with a zone: what is not begun when the history has grown long is left to a new run. That begins
   * the operation anew, and each such plan passes by what was made before.
   */
  readonly inRuns?: boolean;
}

/** What plans in runs have made before this run. */
export const madeBefore = ({ left }: Operation): Refs =>
  new Map((left as { readonly made: readonly [string, Ref][] } | undefined)?.made);

/** Why a step did not begin: the next run does it. */
class LeftToNextRun extends Error {}

/**
 * Does the steps of a plan, each as soon as those it needs are done. The first failure that is not overcome lets
 * what runs come to its end, starts nothing more, and is thrown.
 */
export function applyPlan(
  operation: Operation,
  steps: readonly PlannedStep[],
  options: ApplyOptions = {},
): Promise<Refs> {
  const plan = applySteps(operation, steps, options);
  operation.undos.begin(plan);
  return plan;
}

async function applySteps(
  operation: Operation,
  all: readonly PlannedStep[],
  options: ApplyOptions,
): Promise<Refs> {
  mustBeApproved(operation);
  const refs = new Map<string, Ref>(options.refs ?? []);
  if (options.inRuns) for (const [step, ref] of madeBefore(operation)) refs.set(step, ref);
  const steps = all.filter(({ step }) => !refs.has(step));
  let begun = 0;
  const running = new Map<string, Promise<void>>();
  const lowest = operation.undos.nextLayer;
  const known = new Set(refs.keys());
  const local = steps.map((step) => ({
    step,
    needs: dependenciesOf(step).filter((name) => !known.has(name)),
  }));
  for (const { step } of local) operation.status.step(step.step, { state: 'waiting', summary: step.summary });
  for (const [depth, layer] of layersOf(steps, known).entries()) {
    for (const step of layer) {
      const needs = local.find((one) => one.step === step)?.needs ?? [];
      const task = Promise.all(needs.map((name) => running.get(name))).then(async () => {
        // Each run does something, however much it was left.
        if (options.inRuns && begun > 0 && isLong()) throw new LeftToNextRun();
        begun += 1;
        refs.set(
          step.step,
          await applyStep(operation, step, step.undoneLast ? lowest : lowest + 1 + depth, refs, options),
        );
      });
      task.catch(() => undefined); // looked at by allSettled below
      running.set(step.step, task);
    }
  }
  const ended = await Promise.allSettled(running.values());
  const rejected = ended.flatMap((one) => (one.status === 'rejected' ? [one.reason as unknown] : []));
  const reasons = rejected.filter((reason) => !(reason instanceof LeftToNextRun));
  if (reasons.length === 0) {
    await options.ledger?.written();
    if (rejected.length > 0) await goOn(operation, { made: [...refs] });
    return refs;
  }
  // A bug comes first: it undoes nothing. Then what was decided, with which all later steps were refused.
  throw reasons.find((reason) => !isFailure(reason)) ?? operation.ending ?? reasons[0];
}

const isFailure = (reason: unknown): boolean =>
  reason instanceof TemporalFailure || reason instanceof ZonewrightError;

async function applyStep(
  operation: Operation,
  planned: PlannedStep,
  layer: number,
  refs: Refs,
  options: ApplyOptions,
): Promise<Ref> {
  await operation.gate();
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
  const ref = await operation.orDecide(step, async () => {
    operation.status.step(step, { state: 'running', summary });
    await options.ledger?.begin({ step, kind, owner: inputOf().owner, plan });
    try {
      return await createAndSettle(operation, undo, planned);
    } catch (error) {
      if (isCancellation(error) || !PAST_REPAIR.includes(failureType(error))) throw error;
      await scheduleActivity(
        `${kind}.delete`,
        [{ ...undo.input, lease: operation.lease }],
        onQueue(queueOf(kind, zone), { ...UNDO, summary: `removing failed ${step}` }),
      );
      incarnation += 1;
      undo = register();
      throw error;
    }
  });
  if (planned.shared) operation.undos.leave(ref.id);
  operation.status.step(step, { state: 'done', made: ref.id });
  options.ledger?.note({ step, kind, owner: inputOf().owner, plan, ref });
  return ref;
}

/** What failed so is not repaired: a retry makes a new one, after the old one is gone. */
const PAST_REPAIR: readonly string[] = ['MachineFailed', 'Broken'] satisfies FailureType[];

/** A machine that has not joined by then will not. */
const JOIN_GIVE_UP_MS = 30 * 60_000;

/** Making and waiting are two activities: in between, an abort or a look at the state can happen. */
async function createAndSettle(
  operation: Operation,
  undo: UndoEntry,
  { summary, tags }: PlannedStep,
): Promise<Ref> {
  const { status } = operation;
  const { kind, input } = undo;
  const { noun, waitsFor } = resources[kind];
  const taskQueue = queueOf(kind, operation.input.zone);
  const create = () =>
    scheduleActivity<Ref>(
      `${kind}.create`,
      [{ ...input, tags, lease: operation.lease }],
      onQueue(taskQueue, {
        ...EFFECT,
        ...(waitsFor === undefined ? {} : { scheduleToCloseTimeout: JOIN_GIVE_UP_MS }),
        summary,
      }),
    );
  undo.unanswered = true;
  const ref =
    waitsFor === undefined
      ? await create()
      : await status.during(
          deadlineOf(`${noun} (${input.owner.step}): ${waitsFor}`, JOIN_GIVE_UP_MS),
          create,
        );
  undo.unanswered = false;
  undo.input = { ...input, known: ref } as HandlerInput;
  await untilReady(operation, kind, input, ref);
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
    version: RELEASE,
  };
}
