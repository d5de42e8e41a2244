/** Replays histories on today's workflows, and notes the branches of patches that they take. */
import { Worker } from '@temporalio/worker';
import assert from 'node:assert/strict';
import { isOlderRelease } from '../../../domain/release.ts';
import { workflowBundle } from '../../../workers/bundle.ts';
import { PATCHES, type PatchId } from '../../../workflows/patches.ts';
import type { Recorded } from './histories.ts';

const PROBE = 'test/workflows/replay/patch-probe.ts';

export type Branch = 'old' | 'new';

export class PatchBranches {
  /** By branch and patch id, where the histories that took it came from. */
  readonly #sources = new Map<string, Set<string>>();

  sourcesOf(branch: Branch, id: PatchId): string[] {
    return [...(this.#sources.get(`${branch} ${id}`) ?? [])];
  }

  /** Returns a line for each history that does not replay. */
  async replay(source: string, histories: readonly Recorded[]): Promise<string[]> {
    const runs = new Map(histories.map((one) => [one.runId, one]));
    assert.equal(runs.size, histories.length, 'each history must be from a different run');
    const fn = ({ runId }: { readonly runId: string }, id: PatchId, isPatched: boolean): void => {
      // The history of an open run ends in live execution, where even a run of an earlier release takes the new branch.
      if (isPatched === isOlderRelease(runs.get(runId)!.release, PATCHES[id].release)) return;
      const key = `${isPatched ? 'new' : 'old'} ${id}`;
      this.#sources.set(key, (this.#sources.get(key) ?? new Set<string>()).add(source));
    };
    const sinks = { patches: { took: { fn, callDuringReplay: true } } };
    const options = { workflowBundle: await workflowBundle([PROBE]), sinks };
    const broken: string[] = [];
    for await (const { runId, error } of Worker.runReplayHistories(options, histories)) {
      const { release, name } = runs.get(runId)!;
      if (error) broken.push(`${release}, ${name}: ${error.message}`);
    }
    return broken;
  }
}
