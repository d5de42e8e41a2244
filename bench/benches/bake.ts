import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DescribeKeyPairsCommand } from '@aws-sdk/client-ec2';
import { stringify } from 'yaml';
import type { InventoryItem } from '../../sandbox/aws/proxy/inventory.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import { readSandboxState, type SandboxState } from '../../sandbox/state.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import type { Bench } from '../bench.ts';
import { callsSince, lastSequence, ownCalls } from '../calls.ts';
import { runCli } from '../cli.ts';
import { latestOperation, stage } from '../history.ts';
import { withSandbox } from '../home.ts';
import { createLaunchTarget, ec2Client, until, type LaunchTarget } from '../launch.ts';
import { Measurements } from '../measurement.ts';
import { runPacker, startPacker, type PackerBuild } from '../packer.ts';
import { BOOT_TEST } from '../stages.ts';

/** The kinds of resource that a bake is meant to leave. */
const RESULTS = new Set(['image', 'snapshot', 's3-prefix']);

type Resource = Pick<InventoryItem, 'kind' | 'id'>;

/** Both times count from the start of the command. */
interface BuildSeconds {
  readonly untilUsable: number;
  readonly wholeCommand: number;
}

interface ImageBuilder {
  readonly name: string;
  /** Builds an image that differs from all others by `label`, and says how long that took. */
  build(label: string): Promise<BuildSeconds>;
  /** Starts a build, kills the tool with SIGKILL once `moment` has passed, and then finishes the build as its user would. */
  buildWithKill(label: string, moment: () => Promise<void>): Promise<void>;
}

export const bake: Bench = {
  name: 'bake',
  what: 'A small image from zonewright and from Packer: time, AWS calls, and leftovers after kill -9',
  async run({ repeat, say }) {
    await obtainToolByName('packer');
    await resetSandbox();
    const figures = new Measurements();
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-bake-'));
    try {
      await withSandbox(async (state) => {
        const ec2 = ec2Client(state);
        const target = await createLaunchTarget(ec2, state);
        ec2.destroy();
        const baseline = packer(state, target, folder);
        const own = zonewright(folder, figures);
        for (let round = 1; round <= repeat; round++) {
          const ofPacker = await measureBuild(state, baseline, `whole-${round}`, figures);
          const ofOwn = await measureBuild(state, own, `whole-${round}`, figures);
          const unit = 'times';
          figures.add('ratio until usable', ofOwn.untilUsable / ofPacker.untilUsable, { unit, target: 1.3 });
          figures.add('ratio of the whole command', ofOwn.wholeCommand / ofPacker.wholeCommand, { unit });
          say(`${round} of ${repeat}`);
        }
        for (const tool of [baseline, own]) await measureKill(state, tool, 'killed', figures);
      });
    } finally {
      rmSync(folder, { recursive: true });
    }
    return figures.all();
  },
};

async function measureBuild(
  state: SandboxState,
  tool: ImageBuilder,
  label: string,
  figures: Measurements,
): Promise<BuildSeconds> {
  const group = tool.name;
  const before = lastSequence(await callsSince(state, 0));
  const seconds = await tool.build(label);
  figures.add('until the image is usable', seconds.untilUsable, { unit: 's', group });
  figures.add('whole command', seconds.wholeCommand, { unit: 's', group });
  const { s3, others } = ownCalls(await callsSince(state, before));
  figures.add('S3 calls', s3, { unit: 'calls', group });
  figures.add('other AWS calls', others, { unit: 'calls', group });
  return seconds;
}

async function measureKill(state: SandboxState, tool: ImageBuilder, label: string, figures: Measurements) {
  const known = new Set((await inventory(state)).map(({ id }) => id));
  const added = async (): Promise<Resource[]> =>
    (await inventory(state)).filter(({ id, kind }) => !known.has(id) && !RESULTS.has(kind));
  const before = lastSequence(await callsSince(state, 0));
  await tool.buildWithKill(label, async () => {
    await until('the builder to be launched', 120_000, async () =>
      (await callsSince(state, before)).some(
        ({ action, status }) => action === 'RunInstances' && status === 200,
      ),
    );
    await sleep(1_000);
  });
  const left = await added();
  const about = { unit: 'resources', group: tool.name } as const;
  figures.add('instances left', left.filter(({ kind }) => kind === 'instance').length, about);
  figures.add('other resources left', left.filter(({ kind }) => kind !== 'instance').length, about);
}

/** Lists the account's resources. The sandbox's inventory lacks key pairs, which zonewright never creates. */
async function inventory(state: SandboxState): Promise<Resource[]> {
  const response = await fetch(`${state.awsEndpoint}/_sandbox/inventory`);
  if (!response.ok) throw new Error(`Cannot list resources: the AWS API proxy returned ${response.status}`);
  const ec2 = ec2Client(state);
  const { KeyPairs = [] } = await ec2.send(new DescribeKeyPairsCommand({})).finally(() => ec2.destroy());
  const keyPairs = KeyPairs.map(({ KeyName = '' }) => ({ kind: 'key-pair', id: KeyName }));
  return [...((await response.json()) as Resource[]), ...keyPairs];
}

const commandsFor = (label: string): string => `echo ${label} > /etc/bench`;

function packer(state: SandboxState, target: LaunchTarget, folder: string): ImageBuilder {
  const buildOf = (label: string): PackerBuild => ({
    state,
    target,
    folder,
    imageName: `packer-${label}`,
    commands: commandsFor(label),
  });
  return {
    name: 'Packer',
    async build(label) {
      const began = performance.now();
      const { imageReadyAt } = await runPacker(buildOf(label));
      return { untilUsable: (imageReadyAt - began) / 1000, wholeCommand: (performance.now() - began) / 1000 };
    },
    async buildWithKill(label, moment) {
      const { pid } = await startPacker(buildOf(label));
      if (pid === undefined) throw new Error('Cannot start Packer');
      await moment().finally(() => process.kill(-pid, 'SIGKILL'));
      await runPacker(buildOf(label));
    },
  };
}

function zonewright(folder: string, figures: Measurements): ImageBuilder {
  const name = 'zonewright';
  const bakeCommand = (label: string): string[] => {
    const recipe = mkdtempSync(join(folder, 'recipe-'));
    const settings = { name: 'bench', instanceType: 't3.medium', install: 'install.sh' };
    writeFileSync(join(recipe, 'recipe.yaml'), stringify(settings));
    writeFileSync(join(recipe, 'install.sh'), `#!/bin/sh\n${commandsFor(label)}\n`, { mode: 0o755 });
    return ['image', 'bake', recipe, '--yes', '--on-failure', 'roll-back'];
  };
  return {
    name,
    async build(label) {
      const began = Date.now() / 1000;
      const { seconds } = await runCli(bakeCommand(label));
      const operation = await latestOperation('BakeAmi');
      const tagging = operation.activities.find(({ type }) => type === 'image-verification.create');
      if (tagging === undefined) throw new Error(`${operation.workflowId} has verified no image`);
      figures.add('boot test', stage(operation, BOOT_TEST) ?? 0, { unit: 's', group: name });
      return { untilUsable: operation.began + tagging.to - began, wholeCommand: seconds };
    },
    async buildWithKill(label, moment) {
      const { stdout } = await runCli([...bakeCommand(label), '--detach']);
      await moment();
      const workers = readSandboxState()?.processes.find((one) => one.name === 'workers');
      if (workers === undefined) throw new Error('Cannot kill the Temporal workers: the sandbox has none');
      process.kill(workers.pid, 'SIGKILL');
      await runCli(['sandbox', 'up']);
      await runCli(['op', 'show', stdout.trim(), '--follow']);
    },
  };
}
