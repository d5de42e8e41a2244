import { resetSandbox } from '../../sandbox/reset.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import { runCli } from '../cli.ts';
import { latestOperation } from '../history.ts';
import { withSandbox } from '../home.ts';
import { Measurements, type Measurement } from '../measurement.ts';

/** How much longer than a join a pending pod may wait, in seconds. */
const TARGET_DELAY = 15;

export const autoscaling: Bench = {
  name: 'autoscaling',
  what: 'The wait of a pod whose pool has no node, compared with a join that a user starts',
  async run(options) {
    await resetSandbox();
    return withSandbox(() => measure(options));
  },
};

async function measure({ repeat, say }: BenchOptions): Promise<readonly Measurement[]> {
  const { operations, until } = await import('../../test/system/cli.ts');
  const { kubectl } = await import('../../test/system/machines.ts');
  const { applyOn, dedicatedPool, deploymentFor } = await import('../../test/zone/demand.ts');
  const { OwnZone } = await import('../../test/zone/own-zone.ts');
  const zone = new OwnZone(2);
  const figures = new Measurements();
  const pool = dedicatedPool('batch', { instanceType: 't3.small', max: 1 });
  await runCli(['zone', 'create', zone.file({ 'workers.1': pool }), '--yes']);
  const border = await zone.machine('border-0');
  const isPoolEmpty = async (): Promise<boolean> =>
    (await kubectl(border, 'get', 'nodes', '-l', 'pool=batch', '-o', 'name')).trim() === '' &&
    (await operations()).length === 0;

  for (let round = 1; round <= repeat; round++) {
    const join = await secondsOfManualJoin(zone.name);
    const began = performance.now();
    await applyOn(border, deploymentFor('batch', 'report'));
    await kubectl(border, 'rollout', 'status', 'deployment/report', '--timeout=240s');
    const wait = (performance.now() - began) / 1_000;
    figures.add('until the pod is ready', wait, { unit: 's' });
    figures.add('a manual join', join, { unit: 's' });
    figures.add('difference', wait - join, { unit: 's', target: TARGET_DELAY });
    await kubectl(border, 'delete', 'deployment/report');
    await until('the pool to be empty', 300, isPoolEmpty, 3_000);
    say(`${round} of ${repeat}`);
  }
  return figures.all();
}

/** Times the workflow alone, because the pod does not wait for a CLI to start either. */
async function secondsOfManualJoin(zone: string): Promise<number> {
  const { stdout } = await runCli(['node', 'join', zone, '--pool', '0', '--yes', '--json']);
  const { seconds } = await latestOperation('NodeJoin');
  const { result } = JSON.parse(stdout) as { result: { machine: string } };
  await runCli(['node', 'remove', zone, result.machine, '--yes']);
  return seconds;
}
