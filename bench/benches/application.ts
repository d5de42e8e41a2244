import { join } from 'node:path';
import { obtainToolByName } from '../../toolchain/index.ts';
import type { Bench } from '../bench.ts';
import type { Measurement } from '../measurement.ts';
import { inOwnNetwork } from '../own-network.ts';

export const application: Bench = {
  name: 'application',
  what: 'The release of an application with 5 and 500 simulated pods, compared with a plain Deployment',
  run: async ({ say, repeat }) => {
    // The benchmark's network namespace reaches no registry, so its tools are obtained first.
    await obtainToolByName('kube-proxy');
    return inOwnNetwork<readonly Measurement[]>(
      join(import.meta.dirname, 'application-process.ts'),
      { repeat },
      say,
    );
  },
};
