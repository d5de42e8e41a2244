import { join } from 'node:path';
import { KUBEADM_TOOLS } from '../../test/kubeadm/cluster.ts';
import { obtainAllTools } from '../../toolchain/index.ts';
import type { Bench } from '../bench.ts';
import type { Measurement } from '../measurement.ts';
import { inOwnNetwork } from '../own-network.ts';

export const clusterRestore: Bench = {
  name: 'cluster-restore',
  what: 'The restore of a whole kubeadm cluster on its surviving node, compared with a script',
  run: async ({ say, repeat }) => {
    // The benchmark's network namespace reaches no registry, so its tools are obtained first.
    await obtainAllTools(KUBEADM_TOOLS);
    return inOwnNetwork<readonly Measurement[]>(
      join(import.meta.dirname, 'cluster-restore-process.ts'),
      { repeat },
      say,
    );
  },
};
