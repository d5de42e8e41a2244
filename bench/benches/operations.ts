import { readFileSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { startHttpLoadGenerator } from '../../sandbox/load/load.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import { sandboxHome, type SandboxState } from '../../sandbox/state.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';
import type { Bench } from '../bench.ts';
import { callsSince, countCalls, lastSequence, ownCalls } from '../calls.ts';
import { runCli } from '../cli.ts';
import { latestOperation } from '../history.ts';
import { withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';
import { measurePlainInstance } from '../plain-instance.ts';
import {
  addOperation,
  BAKE_STAGES,
  CREATE_STAGES,
  JOIN_STAGES,
  REMOVE_STAGES,
  ROLL_STAGES,
} from '../stages.ts';

const ZONE = 'zone03';
const SERVICES = join(import.meta.dirname, '../../examples/services.yml');
const REQUESTS_PER_SECOND = 200;

/** By workflow type. */
const STAGES = {
  BakeAmi: BAKE_STAGES,
  CreateZone: CREATE_STAGES,
  NodeJoin: JOIN_STAGES,
  NodeRemove: REMOVE_STAGES,
  RollingServiceUpdate: ROLL_STAGES,
  EtcdBackupRestore: [],
  EtcdRestore: [],
} as const;

/** How many boots of a plain instance an operation should take at most. */
const TARGET_BOOTS: Readonly<Record<string, number>> = { CreateZone: 10, NodeJoin: 3, EtcdRestore: 8 };

const busySeconds = (): number =>
  cpus().reduce((sum, { times }) => sum + times.user + times.sys + times.nice + times.irq, 0) / 1000;

interface CreatedZone {
  readonly domain: string;
  readonly borders: readonly string[];
}

/** Runs and measures a command that starts an operation of this type, and returns the operation's result. */
type Step = <Result>(type: keyof typeof STAGES, ...command: string[]) => Promise<Result>;

export const operations: Bench = {
  name: 'operations',
  what: 'Bake, create, join, remove, roll, back up and restore through the CLI, on machines',
  async run({ repeat, say }) {
    const figures = new Measurements();
    for (let round = 1; round <= repeat; round++) {
      await resetSandbox();
      await withSandbox((state) => lifeOfZone(state, figures));
      say(`${round} of ${repeat}`);
    }
    return figures.all();
  },
};

async function lifeOfZone(state: SandboxState, figures: Measurements): Promise<void> {
  const step = measuredStep(state, figures, await measurePlainInstance(state, figures));
  await step('BakeAmi', 'image', 'bake', 'builtin:zone', '--kubernetes', SANDBOX_KUBERNETES);
  const zone = await step<CreatedZone>('CreateZone', 'zone', 'create', 'examples/zone.yaml');
  const { machine } = await step<{ machine: string }>('NodeJoin', 'node', 'join', ZONE);
  await step('NodeRemove', 'node', 'remove', ZONE, machine);
  await rollUnderLoad(zone, step, figures);
  await step('EtcdBackupRestore', 'etcd', 'backup', ZONE);
  await step('EtcdRestore', 'etcd', 'restore', ZONE, 'latest');
}

async function rollUnderLoad(
  { domain, borders }: CreatedZone,
  step: Step,
  figures: Measurements,
): Promise<void> {
  await runCli(['service', 'apply', SERVICES, '--zone', ZONE, '--soak', '1s', '--yes']);
  const next = join(sandboxHome(), 'next-services.yml');
  writeFileSync(next, readFileSync(SERVICES, 'utf8').replaceAll('web v1', 'web v2'));
  const load = startHttpLoadGenerator({
    url: `http://${borders[0]}/`,
    host: `web.${domain}`,
    rate: REQUESTS_PER_SECOND,
    keepAlive: true,
  });
  await step('RollingServiceUpdate', 'service', 'roll', ZONE, 'web', '--file', next, '--soak', '1s');
  const { failed, sent } = await load.stop();
  const about = { unit: 'calls', group: 'RollingServiceUpdate' } as const;
  figures.add('requests', sent, about);
  figures.add('failed requests', failed, { ...about, target: 0 });
}

function measuredStep(state: SandboxState, figures: Measurements, bootSeconds: number): Step {
  return async <Result>(group: keyof typeof STAGES, ...command: string[]) => {
    const before = lastSequence(await callsSince(state, 0));
    const busyBefore = busySeconds();
    const { seconds, stdout } = await runCli([...command, '--yes', '--json', '--on-failure', 'keep']);
    figures.add('time', seconds, { unit: 's', group });
    figures.add('CPU time, whole computer', busySeconds() - busyBefore, { unit: 's', group });
    const target = TARGET_BOOTS[group];
    if (target !== undefined)
      figures.add('ratio to a boot', seconds / bootSeconds, { unit: 'times', group, target });
    const calls = await callsSince(state, before);
    const { s3, others } = ownCalls(calls);
    figures.add('S3 calls', s3, { unit: 'calls', group });
    figures.add('other AWS calls', others, { unit: 'calls', group });
    for (const [kind, count] of countCalls(calls))
      figures.add(`calls with those of machines: ${kind}`, count, { unit: 'calls', group });
    addOperation(figures, group, await latestOperation(group), STAGES[group]);
    return (JSON.parse(stdout) as { result: Result }).result;
  };
}
