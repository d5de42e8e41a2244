/** The worker nodes of a large zone join in waves. That bounds the workflow history, and how much one failure undoes. */
import { chunksOf } from '../../pagination.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import { withNodeStep } from '../steps/node-step.ts';
import type { MachinePlan, ZoneLayout } from '../layout/layout.ts';
import { machineStepPrefix } from '../layout/machine-names.ts';
import type { ZoneSpec } from '../spec/spec.ts';

/** Maximum number of worker nodes that join before the zone becomes active. */
export const FIRST_WORKERS = 30;
/** Number of worker nodes per wave. Each adds up to 100 events to the history. */
export const WAVE_SIZE = 10;

/** Workers that join together. */
export interface Wave {
  readonly machines: readonly MachinePlan[];
  readonly steps: readonly PlannedStep[];
}

export const hasWaves = ({ workers }: ZoneSpec): boolean =>
  workers.reduce((all, { count }) => all + count, 0) > FIRST_WORKERS;

/** Whether one of a new zone's machines joins only after the zone is active. */
export const joinsLater = ({ role, slot }: MachinePlan): boolean =>
  role === 'worker' && slot >= FIRST_WORKERS;

const stepsOf = ({ name }: MachinePlan, steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.filter(({ step }) => step.startsWith(machineStepPrefix(name)));

/** The steps of a new zone's machines, with the extra Node step for those that join later. */
export const withJoins = (layout: ZoneLayout, steps: readonly PlannedStep[]): PlannedStep[] =>
  layout.machines.flatMap((machine) =>
    joinsLater(machine) ? withNodeStep(layout, machine, stepsOf(machine, steps)) : stepsOf(machine, steps),
  );

/** The work that remains after the zone becomes active. */
export interface RemainingWaves {
  readonly waves: number;
  /** The steps of the active zone that the waves depend on. */
  readonly needs: readonly string[];
}

/** Splits a plan into the part that makes the zone active and the waves that follow. */
export function splitIntoWaves<P extends Wave>(
  plan: P,
): { outline: P & { later: RemainingWaves }; waves: Wave[] } {
  const waves = chunksOf(plan.machines.filter(joinsLater), WAVE_SIZE).map((machines) => ({
    machines,
    steps: machines.flatMap((machine) => stepsOf(machine, plan.steps)),
  }));
  const theirs = new Set(waves.flatMap(({ steps }) => steps));
  const used = new Set([...theirs].flatMap(dependenciesOf));
  const steps = plan.steps.filter((step) => !theirs.has(step));
  const later = {
    waves: waves.length,
    needs: steps.map(({ step }) => step).filter((step) => used.has(step)),
  };
  const machines = plan.machines.filter((machine) => !joinsLater(machine));
  return { outline: { ...plan, machines, steps, later }, waves };
}
