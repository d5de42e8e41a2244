import { join } from 'node:path';
import { obtainToolByName } from '../../toolchain/index.ts';
import type { Bench } from '../bench.ts';
import type { Measurement } from '../measurement.ts';
import { inOwnNetwork } from '../own-network.ts';

/** Image tags: see `sandbox/hollow-zone/applications.ts`. */
export const BAD_RELEASES = [
  'never-ready',
  'crash-loop',
  'late-crash',
  'flapping',
  'unhealthy',
  'errors',
  'hanging',
];

export const badRelease: Bench = {
  name: 'bad-release',
  what: 'Seven bad releases, fifty good ones and a rollback, compared with a Deployment',
  run: async ({ say }) => {
    // The benchmark's network namespace reaches no registry, so its tools are obtained first.
    await obtainToolByName('kube-proxy');
    return inOwnNetwork<readonly Measurement[]>(join(import.meta.dirname, 'bad-release-process.ts'), {}, say);
  },
};
