/** Runs two sandboxes on one host and kills one while its machines are running. */
import assert from 'node:assert/strict';
import { existsSync, globSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import {
  CreateSubnetCommand,
  CreateVpcCommand,
  DescribeImagesCommand,
  DescribeInstancesCommand,
  EC2Client,
  RunInstancesCommand,
} from '@aws-sdk/client-ec2';
import { reservedSandboxIndex } from '../../sandbox/addresses.ts';
import { stopSandbox } from '../../sandbox/down.ts';
import { findLeftoverSandboxResources } from '../../sandbox/leftovers.ts';
import { machinesFolder } from '../../sandbox/machines/disk.ts';
import {
  killProcesses,
  findNspawnProcessesInFolder,
  findProcessesByOverlayFolder,
} from '../../sandbox/machines/processes.ts';
import { isAlive, findSandboxProcesses } from '../../sandbox/processes.ts';
import { resetSandbox } from '../../sandbox/reset.ts';
import { sandboxStatePath, type SandboxState } from '../../sandbox/state.ts';
import { getSandboxStatus } from '../../sandbox/status.ts';
import { runCommand } from '../../toolchain/run.ts';
import { bringSandboxUp } from '../../sandbox/up.ts';
import { untilValue } from '../waiting.ts';

const FOLDER = '/var/lib/zonewright';
const BOOT_MS = 60_000;
let home: string;
let other: string;
before(() => {
  mkdirSync(FOLDER, { recursive: true, mode: 0o700 });
  const folder = mkdtempSync(join(FOLDER, 'kill-'));
  [home, other] = [join(folder, 'sandbox'), join(folder, 'other')];
});
after(async () => {
  for (const each of [home, other]) await resetSandbox({ home: each });
  rmSync(join(home, '..'), { recursive: true });
});

/** Boots two machines and returns their instance ids. */
async function bootMachines(state: SandboxState): Promise<readonly string[]> {
  const { region, awsEndpoint: endpoint, accessKeyId, secretAccessKey } = state;
  const ec2 = new EC2Client({ region, endpoint, credentials: { accessKeyId, secretAccessKey } });
  try {
    const { Vpc } = await ec2.send(new CreateVpcCommand({ CidrBlock: '172.16.0.0/23' }));
    const place = { VpcId: Vpc?.VpcId, CidrBlock: '172.16.0.0/26' };
    const { Subnet } = await ec2.send(new CreateSubnetCommand(place));
    const Filters = [{ Name: 'name', Values: [state.sourceImageName] }];
    const { Images } = await ec2.send(new DescribeImagesCommand({ Filters }));
    const counts = { MinCount: 2, MaxCount: 2, InstanceType: 't3.small' as const };
    const { Instances = [] } = await ec2.send(
      new RunInstancesCommand({ ImageId: Images?.[0]?.ImageId, SubnetId: Subnet?.SubnetId, ...counts }),
    );
    const InstanceIds = Instances.map(({ InstanceId = '' }) => InstanceId);
    await untilValue(
      async () => {
        const { Reservations } = await ec2.send(new DescribeInstancesCommand({ InstanceIds }));
        return Reservations?.flatMap((each) => each.Instances ?? []).every(
          ({ State }) => State?.Name === 'running',
        );
      },
      undefined,
      BOOT_MS / 1_000,
    );
    return InstanceIds;
  } finally {
    ec2.destroy();
  }
}

/** Finds a machine's cgroups in both the v2 and the v1 hierarchies. */
const cgroupsOf = (id: string): string[] => globSync(`/sys/fs/cgroup/{,*/}zonewright-${id}`);

/** Creates the cgroups that containers in the machines would create. */
function makeContainerCgroups(instances: readonly string[]): void {
  for (const id of instances) {
    for (const folder of cgroupsOf(id)) mkdirSync(join(folder, 'pod/container'), { recursive: true });
  }
}

/** Counts the sandbox's kernel resources, independently of the sandbox's own cleanup code. */
async function traces(home: string, { addresses: { index } }: SandboxState, instances: readonly string[]) {
  const lines = async (command: string, ...args: string[]) =>
    (await runCommand(command, args)).split('\n').filter(Boolean);
  const ours = new RegExp(`\\bzw${index}\\b`);
  const commandLines = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((pid) =>
      existsSync(`/proc/${pid}/cmdline`) ? readFileSync(`/proc/${pid}/cmdline`, 'utf8') : [],
    );
  return {
    namespaces: (await lines('ip', 'netns', 'list')).filter((line) => ours.test(line)).length,
    links: (await lines('ip', '-o', 'link')).filter((line) => ours.test(line)).length,
    routes: (await lines('ip', 'route')).filter((line) => ours.test(line)).length,
    tables: (await lines('nft', 'list', 'tables')).filter((line) => line.endsWith(`zonewright-${index}`))
      .length,
    cgroups: instances.flatMap((id) => cgroupsOf(id)).length,
    mounts: (await lines('cat', '/proc/self/mounts')).filter((line) => line.includes(home)).length,
    loops: (await lines('losetup', '--all')).filter((line) => line.includes(home)).length,
    commands: commandLines.filter((line) => line.includes(home)).length,
    machines: findProcessesByOverlayFolder(machinesFolder(home)).length,
  };
}

test('down removes everything of a sandbox that was killed with running machines, and leaves another sandbox alone', async () => {
  const state = await bringSandboxUp({ home });
  const otherState = await bringSandboxUp({ home: other, workers: [] });
  assert.equal((await getSandboxStatus({ home })).state, 'up');
  const instances = await bootMachines(state);
  makeContainerCgroups(instances);
  const folder = machinesFolder(home);
  assert.deepEqual(readdirSync(folder).toSorted(), instances.toSorted());
  const found = await traces(home, state, instances);
  for (const kind of ['namespaces', 'links', 'routes', 'tables', 'commands', 'machines'] as const)
    assert.ok(found[kind] > 0, `a sandbox that is up has ${kind}`);

  // Kill systemd-nspawn too, so that the processes inside the machines keep running as orphans.
  const processes = findSandboxProcesses(home);
  assert.ok(state.processes.every(({ pid }) => processes.some((each) => each.pid === pid)));
  killProcesses([...processes.map(({ pid }) => pid), ...findNspawnProcessesInFolder(folder)]);
  await untilValue(() =>
    Promise.resolve(!processes.some(isAlive) && findNspawnProcessesInFolder(folder).length === 0),
  );
  rmSync(sandboxStatePath(home));
  const { index } = state.addresses;
  const left = await findLeftoverSandboxResources({ home, index, instances });
  for (const kind of ['process', 'network namespace', 'link'])
    assert.ok(
      left.some((line) => line.startsWith(kind)),
      `${kind} is found among ${left.join(', ')}`,
    );

  assert.equal(await stopSandbox({ home }), true);

  const nothing = Object.fromEntries(Object.keys(found).map((kind) => [kind, 0]));
  assert.deepEqual(await traces(home, state, instances), nothing);
  assert.deepEqual(await findLeftoverSandboxResources({ home, index, instances }), []);
  assert.equal(reservedSandboxIndex(home), undefined);
  assert.deepEqual(readdirSync(home), ['images']);
  const { state: otherStatus, inventory } = await getSandboxStatus({ home: other });
  assert.equal(otherStatus, 'up');
  assert.ok(Array.isArray(inventory) && !inventory.some(({ kind }) => kind === 'instance'));
  assert.ok((await traces(other, otherState, [])).namespaces > 0, 'the other sandbox keeps its network');
});
