/** CreateZone, BakeAmi and DestroyZone, run once undisturbed; disturbed runs must end in the same state. */
import assert from 'node:assert/strict';
import { kills } from './killed-runs.ts';
import { closeLaboratory, openLaboratory, type Laboratory } from './laboratory.ts';
import { zoneImage } from './recipes.ts';
import type { Ended, Phase } from './run.ts';
import { problems, runScenario, withWorker, type Mode } from './scenario.ts';

export class Chain {
  readonly lab: Laboratory;
  /** What an undisturbed run leaves. */
  readonly reference: readonly Phase[];

  private constructor(lab: Laboratory, reference: readonly Phase[]) {
    this.lab = lab;
    this.reference = reference;
  }

  static async open(): Promise<Chain> {
    const lab = await openLaboratory();
    await withWorker('plain', () => zoneImage(lab));
    return new Chain(lab, await runScenario(lab));
  }

  close(): Promise<void> {
    return closeLaboratory(this.lab);
  }

  /** Calls to AWS of the nth phase. */
  callsOf(phase: number): Phase['calls'] {
    return this.reference[phase]?.calls ?? [];
  }

  async comesToTheSame(mode: Mode): Promise<readonly Phase[]> {
    const phases = await runScenario(this.lab, mode);
    assert.deepEqual(problems(this.reference, phases), []);
    return phases;
  }

  /** Kills all workers after these events of each operation, and says when it did. */
  async killed(
    say: (text: string) => void,
    pointsOf: (ended: Ended) => readonly number[],
    mode: Mode = {},
  ): Promise<readonly Phase[]> {
    const { disturb, report } = kills(this.lab.temporal, this.reference, pointsOf);
    const phases = await runScenario(this.lab, { ...mode, disturb });
    const { said, tooFew } = report(phases);
    for (const line of said) say(line);
    assert.deepEqual([...problems(this.reference, phases), ...tooFew], []);
    return phases;
  }
}
