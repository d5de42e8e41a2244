/** Runs in place of `sandbox/aws-proxy.ts`. */
import { runSimulatedAws } from '../../../sandbox/aws-process.ts';
import { openMachines } from '../../../sandbox/machines/machines.ts';
import { withOwnKernels } from './own-kernel.ts';
import { IAM_LOG_FILE, RESOLVER_SETTINGS, SANDBOX_HOME } from './settings.ts';
import { obtainStockImage } from './source-image.ts';

process.env['ZONEWRIGHT_IAM_LOG'] = IAM_LOG_FILE;
await runSimulatedAws(SANDBOX_HOME, {
  sourceImage: obtainStockImage,
  resolverSettings: RESOLVER_SETTINGS,
  openMachines: async (settings) =>
    withOwnKernels(await openMachines({ ...settings, limitsMemory: true }), settings),
});
