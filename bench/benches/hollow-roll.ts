import { join } from 'node:path';
import { obtain, obtainOptional } from '../../toolchain/index.ts';
import { READY_MS } from '../../test/services/hollow-kubelet.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import type { Measurement } from '../measurement.ts';
import { inOwnNetwork } from '../own-network.ts';

/** Requests a second. */
export const RATE = 100;

/** What `hollow-roll-process.ts` is told. */
export interface HollowRolls {
  readonly sizes: readonly number[];
  readonly repeat: number;
  readonly withArgo: boolean;
}

const PROCESS = join(import.meta.dirname, 'hollow-roll-process.ts');

async function measured(task: HollowRolls, { say }: BenchOptions): Promise<readonly Measurement[]> {
  // The benchmark's network namespace reaches no registry, so its tools are obtained first.
  await obtain('kube-proxy');
  const argo = task.withArgo ? await obtainOptional('argo-rollouts') : undefined;
  if (argo && 'unavailable' in argo) say(`skipping the comparison with Argo Rollouts: ${argo.unavailable}`);
  const withArgo = argo !== undefined && 'path' in argo;
  return inOwnNetwork<readonly Measurement[]>(PROCESS, { ...task, withArgo }, say);
}

const WHERE = `where all but machines and kubelets is real: an instance is ready after ${READY_MS} ms and ends at once when it is told to, and there is no soak`;

export const hollowRoll: Bench = {
  name: 'hollow-roll',
  what: `A service of 5 and of 20 instances rolled under ${RATE} requests a second, ${WHERE}. Beside it the same pods behind kube-proxy: a Deployment's rolling update, which waits for no router, and a blueGreen Rollout of Argo, whose old pods stay for 30 s more.`,
  run: (options) => measured({ sizes: [5, 20], repeat: options.repeat, withArgo: true }, options),
};

export const largeRoll: Bench = {
  name: 'large-roll',
  what: `A service of 500 instances rolled under ${RATE} requests a second, ${WHERE}; beside it a Deployment's rolling update.`,
  run: (options) => measured({ sizes: [500], repeat: 1, withArgo: false }, options),
};
