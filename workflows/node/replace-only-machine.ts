/**
 * Replaces a zone's only border, or its only director on its etcd volume. The new machine needs the old one's address, so
 * no other machine can try the new settings first.
 *
 * 1. Commit point: delete the old machine. An abort and a pause wait until step 2 or 3 has ended.
 * 2. Launch the new machine, and wait until it works: a director's API server, or a border's Temporal worker and router.
 * 3. If it does not come up: delete it, launch a machine with the previous image and settings, and fail.
 * 4. Run a new director's full health check. A failure keeps the machine.
 */
import { ApplicationFailure, isCancellation, TemporalFailure } from '@temporalio/workflow';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { requireOutput, resolveOutputs, type StepOutputs } from '../../domain/plan.ts';
import type { Relaunch } from '../../domain/plans/node/fallback.ts';
import type { JoinPlan } from '../../domain/plans/node/join.ts';
import type { RemovePlan } from '../../domain/plans/node/remove.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import {
  certificatesStep,
  discoveryMemberStepId,
  instanceStep,
} from '../../domain/zone/steps/machine-steps.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import { failureType, isTimeout } from '../runtime/failure-types.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { readManifestEntries } from '../shared/resources.ts';
import type { ManifestEditor } from '../shared/zone-manifest.ts';
import { addBorderToTraffic } from './border.ts';
import { checkBorderHealth, checkDirectorHealth } from '../shared/machine-health.ts';
import { recordMachineWorks } from './proven-machine.ts';
import type { StateOfMachineToRemove } from './remove-machine.ts';
import { emptySlot, hasNewMachine, isInDiscovery, registerNewBorder, type ReplacementInput } from './slot.ts';

type Input = ReplacementInput & { readonly healthTimeoutMs?: number | undefined };

/** The least time for a new machine to boot and get its certificates and, for a border, to connect to Temporal. */
const BOOT_MS = 10 * MINUTE;
/** The least time for an API server to be ready once its machine has certificates. */
const API_SERVER_MS = 5 * MINUTE;
/** How often that time is extended while the machine's join agent has not given up. */
const MAX_EXTENSIONS = 3;
/** The time for each check of a border that has booted. A failed check of its router is retried twice. */
const BORDER_CHECK_MS = 2 * MINUTE;

const UNDO_MS = 30 * MINUTE;
/** Each retry of a step can take the next incarnation, and a launch has only its few default retries. */
const INCARNATIONS_PER_LAUNCH = 10;

export interface OnlyMachineReplacement<R extends Relaunch> {
  readonly join: JoinPlan;
  readonly remove: RemovePlan;
  readonly found: StateOfMachineToRemove;
  /** The machines to try in turn if the new one does not come up. */
  readonly relaunches: readonly R[];
  /** Runs once the new machine works, before an abort or a pause can take effect. */
  readonly onceUp?: () => Promise<void>;
  /** Runs while the slot is empty, to record the settings of a relaunch in the zone manifest. */
  readonly beforeRelaunch?: (relaunch: R, manifest: ManifestEditor) => Promise<void>;
  /** Tells the user what to do once a relaunch works. */
  readonly wayOn: string;
}

/** Returns the outputs of the new machine's steps. If the new machine does not come up, this throws why. */
export async function replaceOnlyMachine<R extends Relaunch>(
  operation: Operation,
  input: Input,
  replacement: OnlyMachineReplacement<R>,
): Promise<StepOutputs> {
  const { join, remove, found, onceUp } = replacement;
  const made = await operation.stops.replaceWithoutStop(hasNewMachine(remove.machine), async () => {
    const manifest = await emptySlot(operation, input, { join, remove }, found);
    const slot = new Slot(operation, input, manifest, remove);
    const failure = await slot.launch(join);
    if (failure === undefined) {
      await slot.keep(hasNewMachine(remove.machine));
      await onceUp?.();
      return slot.made!;
    }
    await goBack(operation, slot, replacement);
    throw failure;
  });
  if (remove.role === 'director') await checkDirectorHealth(operation, join.machine, 1);
  return made;
}

const SERVES = { director: 'The Kubernetes API is available.', border: 'The zone has a border again.' };

function withoutMachine({ zone, machine, role }: RemovePlan): string {
  const replace = `"zonewright node replace ${zone} ${machine}"`;
  return role === 'director'
    ? `The zone has no Kubernetes API. Try ${replace}. If that fails too, "zonewright etcd restore ${zone} latest" restores the last backup.`
    : `${machine} serves no requests. Run "zonewright zone update" with a corrected or the previous zone file, which launches the border first, or try ${replace}.`;
}

/** Leaves the last machine running even if it is not ready, because the slot would otherwise stay empty. */
async function goBack<R extends Relaunch>(
  operation: Operation,
  slot: Slot,
  { remove, relaunches, beforeRelaunch, wayOn }: OnlyMachineReplacement<R>,
): Promise<void> {
  const { machine, role } = remove;
  operation.wayBack = withoutMachine(remove);
  for (const relaunch of relaunches) {
    const failure = await operation.despiteEnding(async () => {
      const failed = await slot.relaunch(relaunch.join, async (manifest) =>
        beforeRelaunch?.(relaunch, manifest),
      );
      if (failed === undefined) await slot.keep(`${machine} is launched again`);
      return failed;
    });
    if (failure === undefined) {
      const serves = SERVES[role === 'director' ? role : 'border'];
      operation.wayBack = `${machine} runs with ${relaunch.what ?? 'its previous settings'} again. ${serves} ${wayOn}`;
      return;
    }
    operation.wayBack = `${machine} did not come up with its previous settings either: ${reasonOf(failure)}\n${withoutMachine(remove)}`;
  }
  if (slot.made) operation.commit('the last machine is left running');
}

/** The empty slot of a director or a border, in which one machine after another is tried. */
class Slot {
  readonly #operation: Operation;
  readonly #input: Input;
  readonly #manifest: ManifestEditor;
  readonly #remove: RemovePlan;
  /** Set if the last launch has created its machine, whether or not that works. */
  made: StepOutputs | undefined;
  #incarnation = 1;

  constructor(operation: Operation, input: Input, manifest: ManifestEditor, remove: RemovePlan) {
    this.#operation = operation;
    this.#input = input;
    this.#manifest = manifest;
    this.#remove = remove;
  }

  get #place() {
    const { zone, domain, machine } = this.#remove;
    return { bucket: this.#input.bucket, zone, domain, machine };
  }

  /** Returns why the machine has not come up, or `undefined` if it has. */
  launch(join: JoinPlan): Promise<TemporalFailure | undefined> {
    return this.#failureOf(async () => {
      const bootMs = Math.max(BOOT_MS, this.#input.healthTimeoutMs ?? 0);
      const deadline = Date.now() + bootMs;
      const made = await this.#operation.withMachineGiveUp(bootMs, () =>
        applyPlan(this.#operation, machineSteps(join), {
          ledger: this.#manifest,
          refs: new Map(Object.entries(join.uses)),
          incarnation: this.#incarnation,
          rethrown: ['GaveUp'],
        }),
      );
      this.made = made;
      if (join.machine.role === 'director') await this.#waitForDirector(join, made);
      else await this.#startBorder(join, made, deadline);
    });
  }

  /** Commits a machine that works. A failure from here on must not cost it. */
  async keep(what: string): Promise<void> {
    const operation = this.#operation;
    const isBorder = this.#remove.role === 'border';
    operation.commit(what);
    // Without the directors, a border's router is checked later, when the border is registered.
    if (!(isBorder && this.#input.directorsDown)) await recordMachineWorks(operation, this.#place);
    if (isBorder) await addBorderToTraffic(operation, this.#manifest, this.#place);
  }

  /** Deletes what the last launch has created, and launches a machine with other settings. */
  async relaunch(
    join: JoinPlan,
    onceEmpty: (manifest: ManifestEditor) => Promise<void>,
  ): Promise<TemporalFailure | undefined> {
    const operation = this.#operation;
    const steps = machineSteps(join);
    this.made = undefined;
    // EC2 would answer a client token that it has seen with the terminated instance.
    this.#incarnation += INCARNATIONS_PER_LAUNCH;
    const failure = await this.#failureOf(async () => {
      await operation.askOnFailure(`removing the new machine of ${join.machine.name}`, async () => {
        const stuck = await operation.undoStepsNow(steps, UNDO_MS);
        if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
      });
      await this.#manifest.forget(steps.map(({ step }) => step));
      operation.commit('the machine that did not come up is deleted');
      await onceEmpty(this.#manifest);
    });
    return failure ?? this.launch(join);
  }

  /** Runs steps without questions, because the zone has no API or no border meanwhile. A failed step is still retried. */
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
  async #waitForDirector(
    join: JoinPlan,
    made: StepOutputs,
    extensions: readonly number[] = [],
  ): Promise<void> {
    const { zone, healthTimeoutMs = 0 } = this.#input;
    const { machine, steps } = join;
    const { name, privateIp } = machine;
    try {
      await this.#operation.waitOrThrow['apiserver.ready'](
        { address: privateIp },
        {
          what: `the API server of ${name} to be ready`,
          giveUpMs: extensions.at(-1) ?? Math.max(API_SERVER_MS, healthTimeoutMs),
          then: 'the operation fails, and the director gets its previous settings',
          zone,
        },
      );
    } catch (error) {
      if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
      const planned = steps.find(({ step }) => step === certificatesStep(name))?.plan;
      const { roleId, storePrefix = '' } = resolveOutputs(planned, made) as PlanOf<'machine-certificates'>;
      const {
        isReady,
        needsMs,
        detail = reasonOf(error),
      } = await this.#operation.read['machine.report'](
        { roleId, storePrefix, instanceId: requireOutput(made, instanceStep(name)) },
        `reading the join report of ${name}`,
      );
      // A newer etcd may have upgraded the data by now, and the previous image could then not read it.
      if (needsMs && extensions.length < MAX_EXTENSIONS)
        return this.#waitForDirector(join, made, [...extensions, needsMs]);
      if (!isReady)
        throw ApplicationFailure.nonRetryable(`The new ${name} did not come up: ${detail}`, 'GateFailed');
    }
  }

  async #startBorder(join: JoinPlan, made: StepOutputs, deadline: number): Promise<void> {
    const operation = this.#operation;
    const place = this.#place;
    await this.#waitForTemporalWorker(Math.max(BORDER_CHECK_MS, deadline - Date.now()));
    const registered = await readManifestEntries(
      operation,
      place,
      [discoveryMemberStepId(place.machine)],
      `reading the registration of ${place.machine}`,
    );
    const border = { join, remove: this.#remove, made, registered, incarnation: this.#incarnation };
    try {
      await registerNewBorder(operation, this.#input, this.#manifest, border);
    } finally {
      // Only a border can undo the registration, so the next one replaces it instead.
      operation.commit(`${place.machine} is registered`, 'discovery-member');
    }
    if (this.#input.directorsDown) return;
    const instanceId = requireOutput(made, instanceStep(place.machine));
    await this.#operation.withMachineGiveUp(BORDER_CHECK_MS, () =>
      checkBorderHealth(operation, place, instanceId),
    );
  }

  /** Any answer will do, even a failure. */
  async #waitForTemporalWorker(giveUpMs: number): Promise<void> {
    const { zone, machine } = this.#place;
    const what = `the Temporal worker of ${machine} to connect`;
    const then = 'the operation fails, and the border gets its previous settings if they are known';
    try {
      await this.#operation.waitOrThrow['cluster.watch'](
        { directors: [], limitMs: 0 },
        { what, giveUpMs, then, zone },
      );
    } catch (error) {
      if (!(error instanceof TemporalFailure) || isCancellation(error) || isTimeout(error)) throw error;
    }
  }
}

const machineSteps = ({ steps }: JoinPlan): JoinPlan['steps'] => steps.filter((step) => !isInDiscovery(step));
