import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { LOG_AGENTS } from '../../domain/machines/logs.ts';
import { agentsForRole, unitName } from '../../domain/machines/agent.ts';
import { MONITORING_AGENTS } from '../../domain/machines/monitoring.ts';
import { MACHINE_ROLES } from '../../domain/pki/facts.ts';
import { inside, machinesOf, type Machine } from '../../test/system/machines.ts';
import type { Bench } from '../bench.ts';
import { runCli } from '../cli.ts';
import { withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';
import { processorSeconds } from '../processes.ts';

const EXAMPLE = join(import.meta.dirname, '../../examples/zone.yaml');
const ZONE = 'zone03';
const MINUTE = 60;
/** Targets for all monitoring agents of a worker node together: 60 MiB and 1% of a core. */
const TARGETS = { MiB: 60, s: 0.01 * MINUTE } as const;

export const monitoring: Bench = {
  name: 'monitoring',
  what: 'Memory and CPU time of the monitoring agents of an idle zone',
  async run() {
    const figures = new Measurements();
    await withSandbox(async () => {
      const folder = mkdtempSync(join(tmpdir(), 'zonewright-monitoring-'));
      try {
        const file = join(folder, 'zone.yaml');
        writeFileSync(file, monitored(readFileSync(EXAMPLE, 'utf8')));
        await runCli(['zone', 'create', file, '--yes']);
        await sleep(MINUTE * 1_000);
        const machines = await machinesOf(ZONE);
        for (const role of MACHINE_ROLES) await addMachine(figures, role, machines.get(`${role}-0`)!);
      } finally {
        rmSync(folder, { recursive: true });
      }
    });
    return figures.all();
  },
};

const monitored = (text: string): string =>
  text
    .replace(/^(zone: .*)$/m, '$1\nmonitoring: true')
    .replace(/recipe: (\S+)/, (_, path: string) => `recipe: ${resolve(EXAMPLE, '..', path)}`);

async function addMachine(
  figures: Measurements,
  role: (typeof MACHINE_ROLES)[number],
  machine: Machine,
): Promise<void> {
  const agents = agentsForRole(role, { ...MONITORING_AGENTS, ...LOG_AGENTS });
  const sample = () => Promise.all(agents.map(([name, agent]) => unitUsage(machine, unitName(name, agent))));
  const before = await sample();
  await sleep(MINUTE * 1_000);
  const after = await sample();
  const targets = role === 'worker' ? TARGETS : undefined;
  for (const unit of ['MiB', 's'] as const) {
    const taken = after.map((one, at) => one[unit] - (unit === 's' ? (before[at]?.s ?? 0) : 0));
    const what = unit === 's' ? 'CPU time' : 'memory';
    for (const [at, [name]] of agents.entries())
      figures.add(`${what}: ${name}`, taken[at] ?? 0, { unit, group: role });
    const all = taken.reduce((sum, value) => sum + value, 0);
    figures.add(`${what}: all`, all, { unit, group: role, ...(targets && { target: targets[unit] }) });
  }
}

/**
 * Returns the current RSS and the total CPU time of a unit's main process. Pages that sandbox machines share count in
 * full, because real machines share none.
 */
async function unitUsage(
  machine: Machine,
  unit: string,
): Promise<{ readonly MiB: number; readonly s: number }> {
  const pid = (await inside(machine, 'systemctl', 'show', '--property=MainPID', '--value', unit)).trim();
  const rollup = await inside(machine, 'cat', `/proc/${pid}/smaps_rollup`);
  const stat = await inside(machine, 'cat', `/proc/${pid}/stat`);
  return {
    MiB: Number(/^Rss:\s+(\d+) kB$/m.exec(rollup)?.[1]) / 1024,
    s: processorSeconds(stat),
  };
}
