/**
 * Replaces a zone's only director on its etcd volume, as part of UpdateZone. No other API server can try the new settings first.
 *
 * 1. Commit point: delete the old machine. An abort and a pause wait until step 2 or 3 has ended.
 * 2. Launch the new machine, and wait for its API server.
 * 3. If it does not come up: delete it, record the previous settings in the zone manifest, launch a machine with them, and fail.
 */
import { ApplicationFailure, isCancellation, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { InputOf } from '../../domain/operations.ts';
import { requireOutput, resolveOutputs, type StepOutputs } from '../../domain/plan.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { DirectorRelaunch } from '../../domain/plans/zone/director-fallback.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import { certificatesStep, instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { recordMachineWorks } from './proven-machine.ts';
import { describeMachine } from './remove-machine.ts';
import { emptySlot, hasNewMachine } from './replace-in-slot.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import { failureType } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import type { ManifestEditor } from '../shared/zone-manifest.ts';

type Input = InputOf<'UpdateZone'>;

/** The least time for an API server to be ready once its machine has certificates. The machine's join agent gives up then too. */
const START_MS = 5 * MINUTE;

const UNDO_MS = 30 * MINUTE;
/** Each retry of a step can take the next incarnation, and a launch has only its few default retries. */
const INCARNATIONS_PER_LAUNCH = 10;

export interface OnlyDirectorReplacement {
  readonly join: JoinPlan;
  readonly remove: RemovePlan;
  readonly relaunches: readonly DirectorRelaunch[];
  /** Runs once the new director works, before an abort or a pause can take effect. */
  readonly onceUp: () => Promise<void>;
  /** Called once the zone manifest has the settings of a relaunch. */
  readonly onFallback: () => void;
}

export async function replaceOnlyDirector(
  operation: Operation,
  input: Input,
  { join, remove, relaunches, onceUp, onFallback }: OnlyDirectorReplacement,
): Promise<void> {
  const found = await describeMachine(operation, input, remove);
  await operation.stops.replaceWithoutStop(hasNewMachine(remove.machine), async () => {
    const manifest = await emptySlot(operation, input, { join, remove }, found);
    const slot = new Slot(operation, input, manifest);
    const failure = await slot.launch(join);
    if (failure === undefined) {
      operation.commit(hasNewMachine(remove.machine));
      return onceUp();
    }
    await goBack(operation, slot, relaunches, onFallback);
    throw failure;
  });
}

/** Leaves the last machine running even if it is not ready, because the slot would otherwise stay empty. */
async function goBack(
  operation: Operation,
  slot: Slot,
  relaunches: readonly DirectorRelaunch[],
  onFallback: () => void,
): Promise<void> {
  const { zone } = operation.input;
  for (const [at, relaunch] of relaunches.entries()) {
    const { name } = relaunch.join.machine;
    const failure = await operation.despiteEnding(() => slot.relaunch(relaunch, onFallback));
    if (failure === undefined) {
      const image = at === 0 ? '' : ' on the new image';
      operation.commit(`${name} is launched again`);
      operation.wayBack = `${name} runs with its previous settings${image} again, and the zone manifest has them. The Kubernetes API is available. Correct the zone file, and run "zonewright zone update" again.`;
      return;
    }
    operation.wayBack = `${name} did not come up with its previous settings either: ${reasonOf(failure)}\nThe zone has no Kubernetes API. Try "zonewright node replace ${zone} ${name}". If a newer etcd has upgraded the data, "zonewright etcd restore ${zone} latest" restores the backup from before the update.`;
  }
  if (slot.hasMachine) operation.commit('the last machine is left running');
}

/** The empty slot of a director, in which one machine after another is tried. */
class Slot {
  readonly #operation: Operation;
  readonly #input: Input;
  readonly #manifest: ManifestEditor;
  /** True if every step of the last launch has succeeded. */
  hasMachine = false;
  #incarnation = 1;

  constructor(operation: Operation, input: Input, manifest: ManifestEditor) {
    this.#operation = operation;
    this.#input = input;
    this.#manifest = manifest;
  }

  /** Returns why the director has not come up, or `undefined` if it has. */
  launch(join: JoinPlan): Promise<TemporalFailure | undefined> {
    return this.#failureOf(async () => {
      const refs = new Map(Object.entries(join.uses));
      const made = await applyPlan(this.#operation, join.steps, {
        ledger: this.#manifest,
        refs,
        incarnation: this.#incarnation,
        rethrown: ['GaveUp'],
      });
      this.hasMachine = true;
      await this.#waitUntilUp(join, made);
      await recordMachineWorks(this.#operation, { ...this.#input, machine: join.machine.name });
    });
  }

  /** Deletes what the last launch has created, and launches a director with other settings. */
  async relaunch(
    { join, spec, imageId }: DirectorRelaunch,
    onRecorded: () => void,
  ): Promise<TemporalFailure | undefined> {
    const operation = this.#operation;
    this.hasMachine = false;
    // EC2 would answer a client token that it has seen with the terminated instance.
    this.#incarnation += INCARNATIONS_PER_LAUNCH;
    const failure = await this.#failureOf(async () => {
      await operation.askOnFailure(`removing the new machine of ${join.machine.name}`, async () => {
        const stuck = await operation.undoStepsNow(join.steps, UNDO_MS);
        if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
      });
      await this.#manifest.forget(join.steps.map(({ step }) => step));
      operation.commit('the machine that did not come up is deleted');
      await this.#manifest.specify(spec, imageId);
      onRecorded();
    });
    return failure ?? this.launch(join);
  }

  /** Runs steps without questions, because the zone has no API meanwhile. A failed step is still retried. */
  async #failureOf(body: () => Promise<void>): Promise<TemporalFailure | undefined> {
    try {
      await this.#operation.withFailurePolicy('roll-back', body);
      return undefined;
    } catch (error) {
      if (!(error instanceof TemporalFailure) || isCancellation(error) || failureType(error) === 'Fenced')
        throw error;
      return error;
    }
  }

  /** If the border's check fails, the machine's own report decides: a dead border must not cost a working director. */
  async #waitUntilUp({ machine, steps }: JoinPlan, made: StepOutputs): Promise<void> {
    const { zone, healthTimeoutMs = 0 } = this.#input;
    const { name, privateIp } = machine;
    try {
      await this.#operation.waitOrThrow['apiserver.ready'](
        { address: privateIp },
        {
          what: `the API server of ${name} to be ready`,
          giveUpMs: Math.max(START_MS, healthTimeoutMs),
          then: 'the update fails, and the director gets its previous settings',
          zone,
        },
      );
    } catch (error) {
      if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
      const planned = steps.find(({ step }) => step === certificatesStep(name))?.plan;
      const { roleId, storePrefix = '' } = resolveOutputs(planned, made) as PlanOf<'machine-certificates'>;
      const { isReady, detail = reasonOf(error) } = await this.#operation.read['machine.report'](
        { roleId, storePrefix, instanceId: requireOutput(made, instanceStep(name)) },
        `reading the join report of ${name}`,
      );
      if (!isReady)
        throw ApplicationFailure.nonRetryable(`The new ${name} did not come up: ${detail}`, 'GateFailed');
    }
  }
}
