import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadContext } from '../../connections/contexts.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import type { Bench } from '../bench.ts';
import { runCli } from '../cli.ts';
import { readOperationFigures, stage } from '../history.ts';
import { withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';
import { addOperation, ROLL_STAGES, SLOWEST_READY } from '../stages.ts';

const ZONE = 'zone03';
const EXAMPLE = join(import.meta.dirname, '../../examples/services.yml');
const RATE = 200;
const BASELINE = 'slowest new instance ready';

export const roll: Bench = {
  name: 'roll',
  what: `Rollouts of 5 and 20 instances on machines, under ${RATE} requests per second`,
  async run({ repeat, say }) {
    const figures = new Measurements();
    await resetSandbox();
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-roll-'));
    try {
      await withSandbox(async () => {
        const created = await runCli(['zone', 'create', 'examples/zone.yaml', '--yes', '--json']);
        const { result } = JSON.parse(created.stdout) as { result: { domain: string; borders: string[] } };
        for (const instances of [5, 20])
          for (let round = 1; round <= repeat; round++) {
            await rollOnce({ folder, instances, round, ...result }, figures);
            say(`${instances} instances: ${round} of ${repeat}`);
          }
      });
    } finally {
      rmSync(folder, { recursive: true });
    }
    return figures.all();
  },
};

interface Round {
  readonly folder: string;
  readonly instances: number;
  readonly round: number;
  readonly domain: string;
  readonly borders: readonly string[];
}

async function rollOnce(one: Round, figures: Measurements): Promise<void> {
  const { folder, instances, round, domain, borders } = one;
  const file = (version: string): string => {
    const path = join(folder, `${instances}-${version}.yml`);
    const text = readFileSync(EXAMPLE, 'utf8')
      .replace(/num_instances: \d+/, `num_instances: ${instances}`)
      .replace(/min_available: \d+/, `min_available: ${instances - 1}`);
    writeFileSync(path, text.replaceAll('web v1', `web ${version}`));
    return path;
  };
  const options = ['--soak', '1s', '--yes'];
  await runCli(['service', 'apply', file(`v${round}`), '--zone', ZONE, ...options]);
  const load = startHttpLoadGenerator({
    url: `http://${borders[0]}/`,
    host: `web.${domain}`,
    rate: RATE,
    keepAlive: true,
  });
  await runCli(['service', 'roll', ZONE, 'web', '--file', file(`v${round}-next`), ...options]);
  const { failed, sent } = await load.stop();
  const group = `n = ${instances}`;
  const client = await connectTemporal(loadContext());
  try {
    const operation = await readOperationFigures(client, `roll-${ZONE}-web`);
    const ready = stage(operation, SLOWEST_READY) ?? Number.NaN;
    figures.add(BASELINE, ready, { unit: 's', group });
    addOperation(figures, group, operation, ROLL_STAGES, BASELINE);
  } finally {
    await client.connection.close();
  }
  figures.add('requests', sent, { unit: 'calls', group });
  figures.add('failed requests', failed, { unit: 'calls', group, target: 0 });
}
