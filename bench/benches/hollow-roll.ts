import { join } from 'node:path';
import { obtainOptionalTool } from '../../toolchain/development/optional.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import type { Measurement } from '../measurement.ts';
import { inOwnNetwork } from '../own-network.ts';

/** Requests per second. */
export const RATE = 100;

/** The argument of `hollow-roll-process.ts`. */
export interface HollowRolls {
  readonly sizes: readonly number[];
  readonly repeat: number;
  readonly withArgo: boolean;
}

const PROCESS = join(import.meta.dirname, 'hollow-roll-process.ts');

async function measure(task: HollowRolls, { say }: BenchOptions): Promise<readonly Measurement[]> {
  // The benchmark's network namespace reaches no registry, so its tools are obtained first.
  await obtainToolByName('kube-proxy');
  const argo = task.withArgo ? await obtainOptionalTool('argo-rollouts') : undefined;
  if (argo && 'unavailable' in argo) say(`skipping the comparison with Argo Rollouts: ${argo.unavailable}`);
  const withArgo = argo !== undefined && 'path' in argo;
  return inOwnNetwork<readonly Measurement[]>(PROCESS, { ...task, withArgo }, say);
}

export const hollowRoll: Bench = {
  name: 'hollow-roll',
  what: 'Rollouts of 5 and 20 simulated instances, compared with a Deployment and Argo Rollouts',
  run: (options) => measure({ sizes: [5, 20], repeat: options.repeat, withArgo: true }, options),
};

export const largeRoll: Bench = {
  name: 'large-roll',
  what: 'A rollout of 500 simulated instances, compared with a Deployment',
  run: (options) => measure({ sizes: [500], repeat: options.repeat, withArgo: false }, options),
};
