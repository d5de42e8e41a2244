import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseDocument } from 'yaml';
import { sandboxHome, type SandboxState } from '../../sandbox/state.ts';
import type { Bench } from '../bench.ts';
import { callsSince, lastSequence, ownCalls } from '../calls.ts';
import { runCli } from '../cli.ts';
import { secondsOutside, latestOperation, stage } from '../history.ts';
import { withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';

const EXAMPLES = join(import.meta.dirname, '../../examples');
const ZONE = 'zone03';
/** Activities that wait for AWS or for a machine to boot. */
const WAITS =
  /^(instance\.|(nat-gateway|dns-records)\.ready|(machine-certificates|discovery-member|node|node-admission)\.create)/;
/** Time for the controllers and caches of a new zone to settle. */
const SETTLE_MS = 15_000;

export const production: Bench = {
  name: 'production',
  what: 'The life cycle of a zone with three directors, three worker nodes and a border',
  async run({ repeat, say }) {
    const figures = new Measurements();
    for (let round = 1; round <= repeat; round++) {
      await withSandbox((state) => lifeOfZone(state, figures));
      say(`${round} of ${repeat}`);
    }
    return figures.all();
  },
};

function zoneFile(): string {
  const document = parseDocument(readFileSync(join(EXAMPLES, 'zone.yaml'), 'utf8'));
  document.setIn(['image', 'recipe'], join(EXAMPLES, 'images/zone'));
  document.setIn(['director', 'count'], 3);
  document.setIn(['director', 'etcdVolume'], {});
  document.setIn(['workers', 0, 'count'], 3);
  document.setIn(['dns', 'ttlSeconds'], 5);
  const file = join(sandboxHome(), 'production.yaml');
  writeFileSync(file, String(document));
  return file;
}

async function lifeOfZone(state: SandboxState, figures: Measurements): Promise<void> {
  const seconds = (group: string, name: string, value: number, target: number) =>
    figures.add(name, value, { unit: 's', group, target });
  const command = async (group: string, words: readonly string[], target?: number) => {
    const before = lastSequence(await callsSince(state, 0));
    // The benchmark runs unattended, so the operation must not ask questions.
    const ran = await runCli([...words, '--yes', '--on-failure', 'keep']);
    figures.add('command', ran.seconds, {
      unit: 's',
      group,
      ...(target && { target }),
    });
    const { s3, others } = ownCalls(await callsSince(state, before));
    figures.add('calls to S3', s3, { unit: 'calls', group });
    figures.add('other calls to AWS', others, { unit: 'calls', group });
  };
  const operation = (type: string, ...words: string[]) =>
    command(type, words).then(() => latestOperation(type));
  const file = zoneFile();
  await runCli(['image', 'bake', join(EXAMPLES, 'images/zone'), '--kubernetes', SANDBOX_KUBERNETES]);
  const created = await operation('CreateZone', 'zone', 'create', file);
  seconds('CreateZone', 'overhead', secondsOutside(created, WAITS), 15);
  await sleep(SETTLE_MS);
  await command('UpdateZone without changes', ['zone', 'update', file], 1.5);
  const joined = await operation('NodeJoin', 'node', 'join', ZONE);
  seconds('NodeJoin', 'overhead', secondsOutside(joined, WAITS), 3);
  const firstPods = stage(joined, ({ type }) => type === 'pod.answers') ?? 0;
  figures.add('first pod and DNS checks', firstPods, {
    unit: 's',
    group: 'NodeJoin',
  });
  const removed = await operation('NodeRemove', 'node', 'remove', ZONE, 'worker-3');
  seconds('NodeRemove', 'whole operation', removed.seconds, 3);
  figures.add('without the wait for termination', secondsOutside(removed, /^instance\.delete/), {
    unit: 's',
    group: 'NodeRemove',
  });
  await command('PromoteZone', ['zone', 'promote', ZONE]);
  await command('NodeReplace of a director', ['node', 'replace', ZONE, 'director-1']);
  await runCli(['zone', 'promote', ZONE, '--withdraw', '--yes']);
  const destroyed = await operation('DestroyZone', 'zone', 'destroy', ZONE);
  const sweeps = stage(destroyed, ({ type }) => type === 'sweep') ?? 0;
  seconds('DestroyZone', 'without the sweeps', destroyed.seconds - sweeps, 10);
  figures.add(
    'without the sweeps and the waits for deletion',
    secondsOutside(destroyed, /^(instance|nat-gateway)\.delete/) - sweeps,
    { unit: 's', group: 'DestroyZone' },
  );
}
