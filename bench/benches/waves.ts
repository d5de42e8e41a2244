import { TEMPORAL_WORKER_PROCESSES } from '../../sandbox/own-processes.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import type { SandboxService } from '../../sandbox/services.ts';
import type { SandboxState } from '../../sandbox/state.ts';
import type { Bench, BenchOptions } from '../bench.ts';
import { callsSince, lastSequence, ownCalls } from '../calls.ts';
import { runCli } from '../cli.ts';
import { DEFAULT_REQUEST_TIMEOUTS, withSandbox } from '../home.ts';
import { Measurements } from '../measurement.ts';

const HOLLOW = 't3.large';
const KEEP = ['--yes', '--on-failure', 'keep'];
const POOLS = [
  { instanceType: HOLLOW, count: 1, labels: { pool: 'one' } },
  { instanceType: HOLLOW, count: 100, maxSurge: 20, labels: { pool: 'many' } },
];

/** Changes the zone file, and returns its path. */
type ZoneFile = (changes: Readonly<Record<string, unknown>>) => string;

export const waves: Bench = {
  name: 'waves',
  what: 'An update of 100 simulated worker nodes with a surge of 20, compared with one of a single node',
  async run(options) {
    await resetSandbox();
    const workers = TEMPORAL_WORKER_PROCESSES.map(withDefaultTimeouts);
    return withSandbox((state) => withHollowZone((file) => measure(state, file, options)), { workers });
  },
};

/** With 100 nodes, the AWS emulator can take longer than the sandbox's timeout, and the retries then slow it further. */
const withDefaultTimeouts = (service: SandboxService): SandboxService => ({
  ...service,
  launch(context) {
    const command = service.launch(context);
    return { ...command, env: { ...command.env, ...DEFAULT_REQUEST_TIMEOUTS } };
  },
});

async function withHollowZone<T>(body: (file: ZoneFile) => Promise<T>): Promise<T> {
  const { awsProxy, until } = await import('../../test/system/cli.ts');
  const { runFleet } = await import('../../test/zone/hollow/fleet.ts');
  const { OwnZone } = await import('../../test/zone/own-zone.ts');
  const zone = new OwnZone(2);
  const ending = new AbortController();
  await awsProxy().hollow(HOLLOW);
  const file = zone.file({
    'network.cidr': '10.0.0.0/20',
    'kubernetes.podCidr': '10.128.0.0/14',
    workers: POOLS,
  });
  const fleet = until('a border', 900, () => zone.machine('border-0'), 2_000).then((border) =>
    runFleet(border, ending.signal),
  );
  const measured = runCli(['zone', 'create', file, ...KEEP])
    .then(() => body((changes) => zone.file(changes)))
    .finally(() => ending.abort());
  return (await Promise.all([measured, fleet]))[0];
}

async function measure(state: SandboxState, file: ZoneFile, { repeat, say }: BenchOptions) {
  const figures = new Measurements();
  const replace = async (group: string, pool: number, sizeGib: number) => {
    const before = lastSequence(await callsSince(state, 0));
    const { seconds } = await runCli([
      'zone',
      'update',
      file({ [`workers.${pool}.rootVolume`]: { sizeGib } }),
      ...KEEP,
    ]);
    const { s3, others } = ownCalls(await callsSince(state, before));
    figures.add('time', seconds, { unit: 's', group });
    figures.add('S3 calls', s3, { unit: 'calls', group });
    figures.add('other AWS calls', others, { unit: 'calls', group });
    say(`${group}: ${Math.round(seconds)} s`);
    return seconds;
  };
  for (let round = 1; round <= repeat; round++) {
    const one = await replace('one node', 0, 100 + round);
    const all = await replace('100 nodes', 1, 200 + round);
    figures.add('ratio to one node', all / one, { unit: 'times', target: 10 });
  }
  return figures.all();
}
