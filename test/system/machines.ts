/** Helpers that find, power-cycle and run commands in the sandbox machines of a zone. */
import {
  EC2Client,
  paginateDescribeInstances,
  RebootInstancesCommand,
  StartInstancesCommand,
  StopInstancesCommand,
} from '@aws-sdk/client-ec2';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadContext } from '../../connections/contexts.ts';
import { machineDiskPaths } from '../../sandbox/machines/disk.ts';
import { containerInitPid } from '../../sandbox/machines/processes.ts';
import { runHostCommand } from '../../sandbox/network/commands.ts';
import { AWS_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { machineNamespaceName, namespacePath } from '../../sandbox/network/names.ts';
import { sandboxHome } from '../../sandbox/state.ts';
import { ensureAdminKubeconfig } from './admin-kubeconfig.ts';
import { sandbox } from './cli.ts';
import { collectPages } from '../../connections/pagination.ts';

export interface Machine {
  readonly id: string;
  readonly interfaceId: string;
  readonly subnetId?: string | undefined;
  readonly isSpot?: boolean;
  readonly privateIp: string;
  readonly publicIp: string | undefined;
}

/** Returns a zone's running machines by name, such as `border-0` or `director-0`. */
export async function machinesOf(zone: string, named = '*'): Promise<Map<string, Machine>> {
  const Filters = [
    { Name: 'tag:zonewright:zone', Values: [zone] },
    ...(named === '*' ? [] : [{ Name: 'tag:zonewright:step', Values: [`machines/${named}/instance`] }]),
    { Name: 'instance-state-name', Values: ['running'] },
  ];
  const reservations = await withEc2((client) =>
    collectPages(paginateDescribeInstances({ client }, { Filters }), (page) => page.Reservations),
  );
  const instances = reservations.flatMap(({ Instances = [] }) => Instances);
  return new Map(
    instances.map(
      ({
        InstanceId = '',
        NetworkInterfaces,
        PrivateIpAddress = '',
        PublicIpAddress,
        Tags,
        InstanceLifecycle,
      }) => {
        const step = Tags?.find(({ Key }) => Key === 'zonewright:step')?.Value ?? '';
        return [
          step.split('/')[1] ?? '',
          {
            id: InstanceId,
            interfaceId: NetworkInterfaces?.[0]?.NetworkInterfaceId ?? '',
            subnetId: NetworkInterfaces?.[0]?.SubnetId,
            isSpot: InstanceLifecycle === 'spot',
            privateIp: PrivateIpAddress,
            publicIp: PublicIpAddress,
          },
        ];
      },
    ),
  );
}

export const reboot = (machines: readonly Machine[]): Promise<unknown> =>
  withEc2((ec2) => ec2.send(new RebootInstancesCommand({ InstanceIds: machines.map(({ id }) => id) })));

/** Stops a machine without a shutdown, like a power failure. */
export const powerCut = ({ id }: Machine): Promise<unknown> =>
  withEc2((ec2) =>
    ec2.send(new StopInstancesCommand({ InstanceIds: [id], Force: true, SkipOsShutdown: true })),
  );

export const powerOn = ({ id }: Machine): Promise<unknown> =>
  withEc2((ec2) => ec2.send(new StartInstancesCommand({ InstanceIds: [id] })));

export async function withEc2<T>(body: (ec2: EC2Client) => Promise<T>): Promise<T> {
  const ec2 = new EC2Client(loadContext('sandbox').aws);
  try {
    return await body(ec2);
  } finally {
    ec2.destroy();
  }
}

/** Returns the command line that runs `command` in the namespaces of a machine. */
export function nsenterCommand(
  { id }: Machine,
  ...command: string[]
): readonly [program: string, args: string[]] {
  const { pid } = JSON.parse(readFileSync(machineDiskPaths(sandboxHome(), id).record, 'utf8')) as {
    pid: number;
  };
  const init = containerInitPid(pid);
  if (init === undefined) throw new Error(`Cannot enter ${id}: it is not running`);
  return ['nsenter', ['-t', String(init), '--mount', '--uts', '--ipc', '--net', '--pid', ...command]];
}

/** Runs a command inside a machine and returns what it printed. */
export const inside = async (machine: Machine, ...command: string[]): Promise<string> =>
  runHostCommand(...nsenterCommand(machine, ...command));

/** Returns the start time of the machine's init process, in the host's clock ticks. */
export const bootTime = async (machine: Machine): Promise<string> =>
  (await inside(machine, 'cut', '-d', ' ', '-f', '22', '/proc/1/stat')).trim();

/** Returns the path of a `cluster-admin` kubeconfig on the border. */
export const adminKubeconfig = (border: Machine): Promise<string> =>
  ensureAdminKubeconfig((...command) => inside(border, ...command));

/** Runs `kubectl` on the border, as `cluster-admin`. */
export const kubectl = async (border: Machine, ...args: string[]): Promise<string> =>
  inside(border, 'kubectl', '--kubeconfig', await adminKubeconfig(border), ...args);

interface Node {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly providerID?: string; readonly taints?: readonly unknown[] };
  readonly status: {
    readonly nodeInfo: { readonly bootID: string; readonly kubeletVersion: string };
    readonly conditions: readonly { readonly type: string; readonly status: string }[];
  };
}

export async function nodes(border: Machine): Promise<readonly Node[]> {
  const { items } = JSON.parse(await kubectl(border, 'get', 'nodes', '-o', 'json')) as { items: Node[] };
  return items;
}

export const isReady = ({ status }: Node): boolean =>
  status.conditions.some((one) => one.type === 'Ready' && one.status === 'True');

/** Calls AWS from a machine's network namespace, with only its instance profile's credentials. */
export async function callAwsFrom(
  machine: Machine,
  calls: readonly object[],
): Promise<Record<string, string>> {
  const { addresses, region } = sandbox();
  const namespace = namespacePath(machineNamespaceName(addresses.index, machine.interfaceId));
  const probe = join(import.meta.dirname, 'aws-probe.ts');
  const bare = ['-i', 'PATH=/usr/bin:/bin', 'HOME=/nonexistent', `AWS_REGION=${region}`];
  const endpoint = `AWS_ENDPOINT_URL=http://${AWS_SERVICE_ADDRESS}`;
  const printed = await runHostCommand('nsenter', [
    `--net=${namespace}`,
    'env',
    ...bare,
    endpoint,
    process.execPath,
    probe,
    JSON.stringify(calls),
  ]);
  return JSON.parse(printed) as Record<string, string>;
}

/** Deletes every Kubernetes object from a director's etcd. Its API server then starts a new, empty cluster. */
export function emptyEtcd(director: Machine): Promise<string> {
  const pki = '/etc/etcd/pki';
  const tlsFlags = [`--cacert=${pki}/ca.crt`, `--cert=${pki}/server.crt`, `--key=${pki}/server.key`];
  return inside(director, 'etcdctl', ...tlsFlags, 'del', '--prefix', '/registry/');
}
