/** Installs the real metrics-server, from its upstream chart, on a running zone. */
import assert from 'node:assert/strict';
import { dirname, join } from 'node:path';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { obtainToolByName, SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import { until } from '../system/cli.ts';
import { adminKubeconfig, kubectl, machinesOf, nsenterCommand } from '../system/machines.ts';
import { importImageArchive } from './container-images.ts';

export const metricsServerChart = async (): Promise<string> =>
  join(dirname(await obtainToolByName('metrics-server')), 'chart');

/** Resolves once the zone serves node metrics. @returns a function that uninstalls it */
export async function installMetricsServer(zone: string): Promise<() => Promise<unknown>> {
  const border = (await machinesOf(zone)).get('border-0') ?? assert.fail(`${zone} has no border-0`);
  await importImageArchive(zone, await obtainToolByName('metrics-server'));
  const input = await runHostCommand(await obtainToolByName('helm'), [
    'template',
    'metrics-server',
    await metricsServerChart(),
    '--namespace=kube-system',
    `--kube-version=${SANDBOX_KUBERNETES}`,
    '--set-string=image.repository=zonewright.dev/metrics-server,image.tag=1',
  ]);
  const send = async (verb: string) => {
    const command = ['kubectl', '--kubeconfig', await adminKubeconfig(border), verb, '-f', '-'];
    return runHostCommand(...nsenterCommand(border, ...command), { input });
  };
  await send('apply');
  await until('node metrics', 240, () => kubectl(border, 'top', 'nodes'), 3_000);
  return () => send('delete');
}
