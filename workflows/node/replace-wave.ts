/**
 * Replaces several worker nodes together. The operation may continue as new before each phase.
 *
 * 1. Create the new machines. Undo: delete them.
 * 2. Check each with a test pod, and make them schedulable. Commit point.
 * 3. Drain the old nodes. Undo: uncordon them.
 * 4. Commit point: delete the old machines.
 */
import type { StepOutputs } from '../../domain/plan.ts';
import type { ResourceRef } from '../../domain/zone/state/zone-manifest.ts';
import { createManifestEditor } from '../shared/zone-manifest.ts';
import { deleteMachineFilesFromStore, readManifestEntries } from '../shared/resources.ts';
import type { Operation, RollbackOutcome } from '../runtime/operation.ts';
import { inParallel } from '../runtime/parallel.ts';
import { readPlanItem } from '../runtime/plan.ts';
import { allowingScaleUps, SLOW_DRAIN } from './allow-scale-ups.ts';
import { deleteMachineResources } from './delete-machine.ts';
import { EveryMachineMustJoin } from './join/every-machine.ts';
import { joinWorkerNodes, runStages } from './node-join.ts';
import {
  alreadyReplaced,
  describeLiveMachine,
  emptyMachine,
  type RemoveMachineInput,
} from './remove-machine.ts';

interface Wave {
  /** The wave's index in the plan. */
  readonly index: number;
  readonly size: number;
  /** The plan's hash. */
  readonly hash: string;
}

export interface WaveProgress {
  /** The index of the next phase. */
  readonly phase: number;
  /** The outputs of the first phase, until they are committed. */
  readonly created: readonly (readonly [string, ResourceRef])[];
}

interface Phase {
  readonly run: (
    operation: Operation,
    input: RemoveMachineInput,
    wave: Wave,
    created: StepOutputs,
  ) => Promise<StepOutputs | void>;
  readonly eventsPerNode: number;
}

const PHASES: readonly Phase[] = [
  { run: createMachines, eventsPerNode: 70 },
  // Includes a rollback of the new machines.
  { run: admitNodes, eventsPerNode: 70 },
  { run: drainNodes, eventsPerNode: 81 },
  { run: deleteMachines, eventsPerNode: 50 },
];

/** The history length that a phase may reach. It leaves room to save the operation's state. */
const EVENT_BUDGET = 1_700;

/** @param checkpoint continues as new if the history has at least `events` events. That run passes `resumed`. */
export async function replaceWave(
  operation: Operation,
  input: RemoveMachineInput,
  wave: Wave,
  resumed: WaveProgress | undefined,
  checkpoint: (progress: WaveProgress, events: number) => Promise<void>,
): Promise<void> {
  let created = resumed?.created ?? [];
  for (const [phase, { run, eventsPerNode }] of [...PHASES.entries()].slice(resumed?.phase)) {
    if (phase !== resumed?.phase)
      await checkpoint({ phase, created }, EVENT_BUDGET - wave.size * eventsPerNode);
    created = [...((await run(operation, input, wave, new Map(created))) ?? [])];
  }
}

/** Removes from the zone manifest what an earlier run created and this run has rolled back. */
export async function forgetUndoneMachines(
  operation: Operation,
  input: RemoveMachineInput,
  { created }: WaveProgress,
  { undone, stuck }: RollbackOutcome,
): Promise<void> {
  const gone = created.map(([step]) => step).filter((step) => undone.includes(step) && !stuck.includes(step));
  if (gone.length > 0) await createManifestEditor(operation, input).forget(gone);
}

async function readJoin(operation: Operation, { index, hash }: Wave) {
  const { machines, steps, uses } = await readPlanItem(operation, 'UpdateZone', 'waveJoins', index);
  return { machines: machines.map((machine) => ({ machine, hash })), steps, refs: Object.entries(uses) };
}

async function createMachines(operation: Operation, input: RemoveMachineInput, wave: Wave) {
  const join = new EveryMachineMustJoin(operation, input, await readJoin(operation, wave));
  await runStages(join, 'check');
  return join.refs;
}

async function admitNodes(operation: Operation, input: RemoveMachineInput, wave: Wave, refs: StepOutputs) {
  const join = new EveryMachineMustJoin(operation, input, {
    ...(await readJoin(operation, wave)),
    refs,
    nextStage: 'check',
  });
  try {
    await joinWorkerNodes(join);
  } finally {
    await Promise.allSettled(join.checks);
  }
}

async function drainNodes(operation: Operation, input: RemoveMachineInput, { index }: Wave) {
  const plans = await readPlanItem(operation, 'UpdateZone', 'waveRemovals', index);
  await allowingScaleUps(operation, SLOW_DRAIN, () =>
    forAll(operation, plans, async (plan) => {
      const found = await describeLiveMachine(operation, input, plan);
      await emptyMachine(operation, input, plan, alreadyReplaced({ parts: [], ...found }));
    }),
  );
}

async function deleteMachines(operation: Operation, input: RemoveMachineInput, { index }: Wave) {
  const { zone, bucket } = input;
  const plans = await readPlanItem(operation, 'UpdateZone', 'waveRemovals', index);
  const steps = plans.flatMap(({ parts }) => parts.map(({ step }) => step));
  const entries = await readManifestEntries(
    operation,
    input,
    steps,
    'reading the resources of the old machines',
  );
  const names = plans.map(({ machine }) => machine).join(', ');
  await operation.passCommitPoint(`${names} are being terminated`, async () => {
    const deletions = plans.map(async (plan) => {
      const own = entries.filter(({ step }) => plan.parts.some((part) => part.step === step));
      await operation.askOnFailure(`removing ${plan.machine}`, () =>
        deleteMachineResources(operation, plan, own),
      );
      await deleteMachineFilesFromStore(operation, zone, own);
    });
    await inParallel(...deletions);
    await createManifestEditor(operation, input).forget(steps);
    await operation.mutate['services.moved'](
      { bucket, zone, at: new Date().toISOString() },
      'recording where the services now run',
    );
  });
}

/** The first failure cancels the other tasks, and is thrown once they have ended, so that no undo races with them. */
async function forAll<T>(operation: Operation, items: readonly T[], task: (item: T) => Promise<unknown>) {
  let running: Promise<unknown>[] = [];
  try {
    await operation.runConcurrently(() => Promise.all((running = items.map(task))));
  } finally {
    await Promise.allSettled(running);
  }
}
