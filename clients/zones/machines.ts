/** Machines of a zone as its manifest lists them and as EC2 sees them. */
import type { Instance } from '@aws-sdk/client-ec2';
import type { AwsClients } from '../../connections/aws.ts';
import { ClientError, EXIT } from '../../connections/errors.ts';
import { batchesOf, FILTER_VALUES } from '../../domain/batches.ts';
import type { NodeState } from '../../domain/cluster.ts';
import { isHost, OUTSIDE } from '../../domain/hosts.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { mustRef } from '../../domain/plan.ts';
import { machineNamed } from '../../domain/zone/layout/machine-names.ts';
import { machineNames, refsOf, type ZoneManifest } from '../../domain/zone/state/manifest.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { instancesWith } from '../instances.ts';

export interface ZoneMachine {
  /** `worker-2` */
  readonly machine: string;
  readonly role: string;
  /** Absent where a join was stopped before it had one. */
  readonly instanceId?: string;
  /** A name of it, and of a worker the name of its Node object. */
  readonly node?: string;
  /** Of a host that is not EC2's. */
  readonly address?: string;
}

export function machinesOf(manifest: ZoneManifest): ZoneMachine[] {
  const refs = refsOf(manifest.made);
  return machineNames(manifest).map((machine) => {
    const role = machineNamed(machine)?.role;
    const instanceId = refs.get(instanceStep(machine))?.id;
    return {
      machine,
      role: role ?? '',
      ...(isHost(instanceId) ? { address: mustRef(refs, instanceStep(machine), 'privateIp') } : {}),
      ...(instanceId === undefined ? {} : { instanceId }),
      ...(instanceId === undefined || role === undefined ? {} : { node: nodeName({ instanceId, role }) }),
    };
  });
}

/**
 * The machine that a person means: by its name, its instance or its node.
 *
 * @throws {ClientError} when the zone has no such machine
 */
export function findMachine(manifest: ZoneManifest, name: string): ZoneMachine {
  const machines = machinesOf(manifest);
  const found = machines.find(({ machine, instanceId, node }) =>
    [machine, instanceId, node, `${instanceId}.${machine}.zone.local`].includes(name),
  );
  if (found !== undefined) return found;
  throw new ClientError(EXIT.usage, `Cannot find node "${name}" in zone "${manifest.zone}"`, {
    expectation: `one of ${machines.map(({ machine }) => machine).join(', ')}, or the id of its instance`,
  });
}

export interface MachineState extends ZoneMachine {
  /** As EC2 says it: `running`, `stopped` ...; `gone` when it knows no such instance, `unknown` when it does not answer. */
  readonly state: string;
  readonly instanceType: string;
  readonly privateIp: string;
  /** Empty where it has none. */
  readonly publicIp: string;
  readonly launchedAt: string;
}

/** What EC2 says of the machines now. */
export async function machineStates(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  machines: readonly ZoneMachine[],
): Promise<MachineState[]> {
  const ids = machines.flatMap(({ instanceId }) => instanceId ?? []);
  const seen = await instances(ec2, ids);
  return machines.map((machine) => stateOf(machine, seen.get(machine.instanceId ?? ''), 'gone'));
}

/** Machines of which only the manifest tells. */
export const unseenMachines = (machines: readonly ZoneMachine[]): MachineState[] =>
  machines.map((machine) => stateOf(machine, undefined, 'unknown'));

const stateOf = (machine: ZoneMachine, instance: Instance | undefined, otherwise: string): MachineState => ({
  ...machine,
  state: instance?.State?.Name ?? otherwise,
  instanceType: instance?.InstanceType ?? '',
  privateIp: instance?.PrivateIpAddress ?? '',
  publicIp: instance?.PublicIpAddress ?? '',
  launchedAt: instance?.LaunchTime?.toISOString() ?? '',
  // Only Kubernetes can say otherwise.
  ...(machine.address && {
    state: 'running',
    instanceType: OUTSIDE.instanceType,
    privateIp: machine.address,
  }),
});

/** A machine with what Kubernetes says of its node. */
export interface MachineView extends MachineState {
  /** Null where it is no node, or nobody can tell: borders and directors are none. */
  readonly kubernetes: NodeState | null;
}

export const withNodes = (
  machines: readonly MachineState[],
  nodes: readonly NodeState[] = [],
): MachineView[] =>
  machines.map((machine) => ({
    ...machine,
    kubernetes: nodes.find(({ instanceId }) => instanceId === machine.instanceId) ?? null,
  }));

/** By a filter: an id that EC2 has forgotten would fail the whole request. */
async function instances(ec2: AwsClients['ec2'], ids: readonly string[]): Promise<Map<string, Instance>> {
  const answers = batchesOf(ids, FILTER_VALUES).map((Values) =>
    instancesWith(ec2, [{ Name: 'instance-id', Values }]),
  );
  const found = (await Promise.all(answers)).flat();
  return new Map(found.map((instance) => [instance.InstanceId ?? '', instance]));
}
