/**
 * The worker nodes of a large zone join in batches ("waves"). This limits the size of the workflow history, and how
 * many nodes are rolled back after a failure.
 */
import { chunksOf } from '../../pagination.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import { withKubernetesNodeStep } from '../../zone/steps/node-step.ts';
import type { MachinePlan, ZoneLayout } from '../../zone/layout/layout.ts';
import { machineStepIdPrefix } from '../../zone/layout/machine-names.ts';
import type { ZoneSpec } from '../../zone/spec/spec.ts';
import { initialWorkerSlots } from '../../zone/layout/pool-slots.ts';

/** Maximum number of worker nodes that join before the zone becomes active. */
export const MAX_INITIAL_WORKER_NODES = 30;
/** Number of worker nodes that join in one batch. Each node adds up to 100 events to the workflow history. */
export const WORKER_NODE_BATCH_SIZE = 10;

/** A batch of worker nodes that join together. */
export interface WorkerNodeBatch {
  readonly machines: readonly MachinePlan[];
  readonly steps: readonly PlannedStep[];
}

export const needsWorkerNodeBatches = (spec: ZoneSpec): boolean =>
  (initialWorkerSlots(spec) ?? []).some(({ slot }) => slot >= MAX_INITIAL_WORKER_NODES);

/** Whether one of a new zone's machines joins only after the zone is active. */
export const joinsAfterZoneIsActive = ({ role, slot }: MachinePlan): boolean =>
  role === 'worker' && slot >= MAX_INITIAL_WORKER_NODES;

const stepsOf = ({ name }: MachinePlan, steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.filter(({ step }) => step.startsWith(machineStepIdPrefix(name)));

/**
 * Returns the steps of a new zone's machines. A worker node that joins after the zone is active also gets a Node step.
 */
export const addNodeStepsForLateJoiners = (
  layout: ZoneLayout,
  steps: readonly PlannedStep[],
): PlannedStep[] =>
  layout.machines.flatMap((machine) =>
    joinsAfterZoneIsActive(machine)
      ? withKubernetesNodeStep(layout, machine, stepsOf(machine, steps))
      : stepsOf(machine, steps),
  );

/** The batches of worker nodes that still have to join after the zone becomes active. */
export interface RemainingWorkerNodeBatches {
  readonly waves: number;
  /** Ids of the already completed steps that the remaining batches depend on. */
  readonly needs: readonly string[];
}

/** Splits a zone plan into the part that makes the zone active and the batches of worker nodes that join afterwards. */
export function splitIntoWorkerNodeBatches<P extends WorkerNodeBatch>(
  plan: P,
): { outline: P & { later: RemainingWorkerNodeBatches }; waves: WorkerNodeBatch[] } {
  const waves = chunksOf(plan.machines.filter(joinsAfterZoneIsActive), WORKER_NODE_BATCH_SIZE).map(
    (machines) => ({
      machines,
      steps: machines.flatMap((machine) => stepsOf(machine, plan.steps)),
    }),
  );
  const theirs = new Set(waves.flatMap(({ steps }) => steps));
  const used = new Set([...theirs].flatMap(dependenciesOf));
  const steps = plan.steps.filter((step) => !theirs.has(step));
  const later = {
    waves: waves.length,
    needs: steps.map(({ step }) => step).filter((step) => used.has(step)),
  };
  const machines = plan.machines.filter((machine) => !joinsAfterZoneIsActive(machine));
  return { outline: { ...plan, machines, steps, later }, waves };
}
