/** CreateZone, BakeAmi and DestroyZone, run once undisturbed; disturbed runs must end in the same state. */
import assert from 'node:assert/strict';
import { planKills } from './killed-runs.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from './laboratory.ts';
import { zoneImage } from './recipes.ts';
import type { Ended, Phase } from './run.ts';
import { problems, runScenario, withWorker, type Mode } from './scenario.ts';

export class ReferenceRun {
  readonly lab: Laboratory;
  /** The phases of an undisturbed run. */
  readonly reference: readonly Phase[];

  private constructor(lab: Laboratory, reference: readonly Phase[]) {
    this.lab = lab;
    this.reference = reference;
  }

  static async open(): Promise<ReferenceRun> {
    const lab = await openLaboratory();
    await withWorker('plain', () => zoneImage(lab));
    return new ReferenceRun(lab, await runScenario(lab));
  }

  close(): Promise<void> {
    return closeLaboratory(this.lab);
  }

  /** Returns the AWS calls of one phase of the undisturbed run. */
  callsOf(phase: number): Phase['calls'] {
    return this.reference[phase]?.calls ?? [];
  }

  async assertSameEndState(mode: Mode): Promise<readonly Phase[]> {
    const phases = await runScenario(this.lab, mode);
    assert.deepEqual(problems(this.reference, phases), []);
    return phases;
  }

  /** Runs the scenario, kills all workers after the given events of each operation, and logs each kill. */
  async killed(
    log: (text: string) => void,
    pointsOf: (ended: Ended) => readonly number[],
    mode: Mode = {},
  ): Promise<readonly Phase[]> {
    const { disturb, report } = planKills(this.lab.temporal, this.reference, pointsOf);
    const phases = await runScenario(this.lab, { ...mode, disturb });
    const { lines, tooFew } = report(phases);
    for (const line of lines) log(line);
    assert.deepEqual([...problems(this.reference, phases), ...tooFew], []);
    return phases;
  }
}
