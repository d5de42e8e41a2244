/** Runs in place of `sandbox/aws-proxy.ts`. */
import { runSimulatedAws } from '../../../sandbox/aws-process.ts';
import { openMachines } from '../../../sandbox/machines/machines.ts';
import { withOwnKernels } from './own-kernel.ts';
import { RESOLVER_SETTINGS, SANDBOX_HOME } from './settings.ts';
import { obtainStockImage } from './source-image.ts';

await runSimulatedAws(SANDBOX_HOME, {
  sourceImage: obtainStockImage,
  resolverSettings: RESOLVER_SETTINGS,
  openMachines: async (settings) =>
    withOwnKernels(await openMachines({ ...settings, limitsMemory: true }), settings),
});
