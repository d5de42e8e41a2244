import { join } from 'node:path';
import { obtainAllTools } from '../../toolchain/index.ts';
import type { Bench } from '../bench.ts';
import type { Measurement } from '../measurement.ts';
import { inOwnNetwork } from '../own-network.ts';
import { ZONE_TOOLS } from '../../test/ingress/fixture.ts';

export const ingress: Bench = {
  name: 'ingress',
  what: 'Requests through 1,000 Ingresses, and the time to serve one more, compared with Traefik',
  run: async ({ say, repeat }) => {
    // The benchmark's network namespace reaches no registry, so its tools are obtained first.
    await obtainAllTools(['traefik', 'wrk', ...ZONE_TOOLS]);
    return inOwnNetwork<readonly Measurement[]>(
      join(import.meta.dirname, 'ingress-process.ts'),
      { repeat },
      say,
    );
  },
};
