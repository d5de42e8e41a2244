import { setTimeout as sleep } from 'node:timers/promises';
import { DAY, MINUTE } from '../../domain/durations.ts';
import { run } from '../../sandbox/network/commands.ts';
import type { SandboxState } from '../../sandbox/state.ts';
import type { Bench } from '../bench.ts';
import { runCli } from '../cli.ts';
import { withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';

/** A whole number of heartbeats, and of looks from a border. */
const IDLE_MS = 20 * MINUTE;

export const watch: Bench = {
  name: 'watch',
  what: "What a watched zone in which nothing happens costs, by the Temporal server's own count of actions over twenty minutes. What comes once an hour or more seldom, about 60 a day, is not in it.",
  async run() {
    const figures = new Measurements();
    await withSandbox(async (state) => {
      await runCli(['zone', 'create', 'examples/zone.yaml', '--yes']);
      await runCli(['zone', 'watch', 'zone03']);
      await sleep(2 * MINUTE);
      const before = await actionsOf(state);
      await sleep(IDLE_MS);
      const counted = (await actionsOf(state)) - before;
      figures.add('actions of an idle zone, a day', (counted * DAY) / IDLE_MS, {
        unit: 'calls',
        target: 1_500,
      });
    });
    return figures.all();
  },
};

/** The server chooses the port of its metrics itself. */
async function actionsOf({ processes, namespace }: SandboxState): Promise<number> {
  const pid = processes.find(({ name }) => name === 'temporal')?.pid;
  const sockets = (await run('ss', ['-Hltnp'])).split('\n').filter((line) => line.includes(`pid=${pid},`));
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
