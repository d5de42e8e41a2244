import { setTimeout as sleep } from 'node:timers/promises';
import { resetSandbox } from '../../sandbox/reset.ts';
import type { SandboxState } from '../../sandbox/state.ts';
import type { Bench } from '../bench.ts';
import { callsSince, countCalls, lastSequence, ownCalls } from '../calls.ts';
import { runCli } from '../cli.ts';
import { latestOperation } from '../history.ts';
import { withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';
import { addMemory } from '../memory.ts';
import {
  addOperation,
  BAKE_STAGES,
  CREATE_STAGES,
  DESTROY_STAGES,
  JOIN_STAGES,
  REMOVE_STAGES,
} from '../stages.ts';
import { SANDBOX_KUBERNETES } from '../../toolchain/index.ts';

const BAKE = 'BakeAmi';
const CREATE = 'CreateZone';
const JOIN = 'NodeJoin';
const REMOVE = 'NodeRemove';
const DESTROY = 'DestroyZone';

/** Time for the controllers and caches of a new zone to settle. */
const SETTLE_MS = 15_000;

export const operations: Bench = {
  name: 'operations',
  what: 'Bake, create, join, remove and destroy through the CLI: time, AWS calls and memory',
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
  const idle = 'memory before the first operation';
  addMemory(figures, idle, state);
  await step(state, figures, BAKE, [
    'image',
    'bake',
    'examples/images/zone',
    '--kubernetes',
    SANDBOX_KUBERNETES,
  ]);
  await step(state, figures, CREATE, ['zone', 'create', 'examples/zone.yaml', '--yes']);
  await sleep(SETTLE_MS);
  addMemory(figures, 'memory with the zone up', state);
  const joined = await step(state, figures, JOIN, ['node', 'join', 'zone03', '--yes', '--json']);
  await addBeyondBoot(figures);
  const { result } = JSON.parse(joined) as { result: { machine: string } };
  await step(state, figures, REMOVE, ['node', 'remove', 'zone03', result.machine, '--yes']);
  await step(state, figures, DESTROY, ['zone', 'destroy', 'zone03', '--yes']);
  addMemory(figures, 'memory after the zone was destroyed', state);
}

const STAGES = {
  [BAKE]: BAKE_STAGES,
  [CREATE]: CREATE_STAGES,
  [JOIN]: JOIN_STAGES,
  [REMOVE]: REMOVE_STAGES,
  [DESTROY]: DESTROY_STAGES,
} as const;

/** Records a join's overhead: its total time minus the wait for the node to register. */
async function addBeyondBoot(figures: Measurements): Promise<void> {
  const { seconds, activities } = await latestOperation(JOIN);
  const registered = activities.find(({ type }) => type === 'node.create');
  if (registered === undefined)
    throw new Error('Cannot tell when the node registered: expected a node.create');
  const boot = registered.to - registered.from;
  figures.add('overhead beyond the boot', seconds - boot, { unit: 's', group: JOIN, target: 3 });
}

async function step(
  state: SandboxState,
  figures: Measurements,
  type: keyof typeof STAGES,
  command: readonly string[],
): Promise<string> {
  const before = lastSequence(await callsSince(state, 0));
  const { seconds, stdout } = await runCli([...command, '--on-failure', 'keep']);
  figures.add('command', seconds, { unit: 's', group: type });
  const operation = await latestOperation(type);
  addOperation(figures, type, operation, STAGES[type]);
  const calls = await callsSince(state, before);
  if (type === CREATE) {
    const { s3, others } = ownCalls(calls);
    const resources = operation.activities.filter((one) => one.type.endsWith('.create')).length;
    const of = { unit: 'calls', group: type } as const;
    figures.add('control plane calls, without S3', others, { ...of, target: 250 });
    figures.add('control plane S3 calls per resource', s3 / resources, { ...of, target: 2 });
    const ofManifest = calls.filter(({ path }) => path?.endsWith('/manifest.json'));
    figures.add('S3 calls for the manifest', ofManifest.length, { ...of, target: 2 * resources });
  }
  figures.add('calls to AWS', calls.length, { unit: 'calls', group: type });
  for (const [kind, count] of countCalls(calls))
    figures.add(`calls to AWS: ${kind}`, count, { unit: 'calls', group: type });
  const refused = calls.filter(({ status }) => status >= 400 && status < 500).length;
  figures.add('calls to AWS: 4xx responses', refused, { unit: 'calls', group: type });
  return stdout;
}
