import { until } from '../system/cli.ts';
import { kubectl } from '../system/machines.ts';
import { applyOn, deploymentFor, nodesOfApp } from './demand.ts';

/**
 * Grows an empty pool to `nodes` nodes, and replaces them. A disruption budget blocks the first drain until two more
 * pods run, and the update's own new node has room for only one. Returns the names of the old nodes.
 */
export async function updateWithBlockedDrain(zone, pool: string, nodes: number, changes: object) {
  const border = await zone.machine('border-0');
  const run = (line: string) => kubectl(border, ...line.split(' '));
  const readNodes = async () => JSON.parse(await run(`get nodes -l pool=${pool} -o json`)).items;
  const affinity = { podAntiAffinity: nodesOfApp('guarded') };
  await applyOn(border, deploymentFor(pool, 'guarded', { replicas: nodes, affinity }));
  await run('rollout status deployment/guarded --timeout=240s');
  await run(`create pdb guarded --selector=app=guarded --min-available=${nodes + 1}`);
  const old = (await readNodes()).map(({ metadata }) => metadata.name);
  const addPods = async () => {
    await until(
      'a cordon',
      240,
      async () => (await readNodes()).some(({ spec }) => spec.unschedulable),
      2_000,
    );
    await run(`scale deployment/guarded --replicas=${nodes + 2}`);
    await run(`wait deployment/guarded --for=jsonpath={.status.readyReplicas}=${nodes + 2} --timeout=300s`);
  };
  await Promise.all([zone.update(changes), addPods()]);
  await run('delete pdb guarded');
  return old;
}
