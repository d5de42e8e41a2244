import { setTimeout as sleep } from 'node:timers/promises';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import type { SandboxState } from '../../sandbox/state.ts';
import type { Bench } from '../bench.ts';
import { runCli } from '../cli.ts';
import { withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';

/** A multiple of both the heartbeat interval and the border's health check interval. */
const IDLE_MS = 20 * MINUTE;

export const watch: Bench = {
  name: 'watch',
  what: 'Temporal actions per day of an idle zone that is watched',
  async run() {
    const figures = new Measurements();
    await withSandbox(async (state) => {
      await runCli(['zone', 'create', 'examples/zone.yaml', '--yes']);
      await runCli(['zone', 'watch', 'zone03']);
      await sleep(2 * MINUTE);
      const before = await actionsOf(state);
      await sleep(IDLE_MS);
      const counted = (await actionsOf(state)) - before;
      figures.add('Temporal actions per day', (counted * DAY) / IDLE_MS, {
        unit: 'calls',
        target: 1_500,
      });
    });
    return figures.all();
  },
};

/** Reads Temporal's action counter. The server picks its metrics port at random, so try all of its listening ports. */
async function actionsOf({ processes, namespace }: SandboxState): Promise<number> {
  const pid = processes.find(({ name }) => name === 'temporal')?.pid;
  const sockets = (await runHostCommand('ss', ['-Hltnp']))
    .split('\n')
    .filter((line) => line.includes(`pid=${pid},`));
  const pages = await Promise.allSettled(
    sockets.map(async (line) =>
      (await fetch(`http://${line.split(/\s+/)[3]}/metrics`, { signal: AbortSignal.timeout(5_000) })).text(),
    ),
  );
  const text = pages.flatMap((page) => (page.status === 'fulfilled' ? [page.value] : [])).join('\n');
  const counts = [...text.matchAll(new RegExp(`^action\\{.*namespace="${namespace}".* (\\d+)$`, 'gm'))];
  if (counts.length === 0) throw new Error('Cannot count actions: expected metrics of the Temporal server');
  return counts.reduce((sum, [, count]) => sum + Number(count), 0);
}
