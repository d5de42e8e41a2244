/** Many workers join in waves: what a history holds, and what one failure takes back, does not grow with the zone. */
import { batchesOf } from '../../batches.ts';
import { dependenciesOf, type PlannedStep } from '../../plan.ts';
import { withNode } from '../steps/node-step.ts';
import type { MachinePlan, ZoneLayout } from '../layout/layout.ts';
import { machineFolder } from '../layout/machine-names.ts';
import type { ZoneSpec } from '../spec/spec.ts';

/** Workers that a zone has when it becomes active, at most. */
export const FIRST_WORKERS = 30;
/** Workers that join at the same time: each adds up to 100 events to a history. */
export const WAVE = 10;

/** Workers that join together. */
export interface Wave {
  readonly machines: readonly MachinePlan[];
  readonly steps: readonly PlannedStep[];
}

export const hasWaves = ({ workers }: ZoneSpec): boolean =>
  workers.reduce((all, { count }) => all + count, 0) > FIRST_WORKERS;

/** Of the machines that a zone is created with: it joins once the zone is active. */
export const joinsLater = ({ role, slot }: MachinePlan): boolean =>
  role === 'worker' && slot >= FIRST_WORKERS;

const stepsOf = ({ name }: MachinePlan, steps: readonly PlannedStep[]): PlannedStep[] =>
  steps.filter(({ step }) => step.startsWith(machineFolder(name)));

/** Steps of a new zone's machines, with those that a worker more has which joins it. */
export const withJoins = (layout: ZoneLayout, steps: readonly PlannedStep[]): PlannedStep[] =>
  layout.machines.flatMap((machine) =>
    joinsLater(machine) ? withNode(layout, machine, stepsOf(machine, steps)) : stepsOf(machine, steps),
  );

/** What follows once a zone is active. */
export interface Later {
  readonly waves: number;
  /** Steps of the active zone that they use. */
  readonly needs: readonly string[];
}

/** The plan of a zone until it is active, and the waves that follow. */
export function inWaves<P extends Wave>(plan: P): { outline: P & { later: Later }; waves: Wave[] } {
  const waves = batchesOf(plan.machines.filter(joinsLater), WAVE).map((machines) => ({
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
