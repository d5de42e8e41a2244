import { join } from 'node:path';
import { KUBEADM_TOOLS } from '../../test/kubeadm/cluster.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import type { Bench } from '../bench.ts';
import type { Measurement } from '../measurement.ts';
import { inOwnNetwork } from '../own-network.ts';

export const nodeRoll: Bench = {
  name: 'node-roll',
  what: 'Rebooting the worker nodes of a kubeadm cluster under requests, compared with a script that waits for the boot id',
  run: async ({ say, repeat }) => {
    // The benchmark's network namespace reaches no registry, so its tools are obtained first.
    await obtainAllTools(KUBEADM_TOOLS);
    return inOwnNetwork<readonly Measurement[]>(
      join(import.meta.dirname, 'node-roll-process.ts'),
      { repeat },
      say,
    );
  },
};
