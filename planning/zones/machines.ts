/** Lists a zone's machines from its manifest, and reads their state from EC2. */
import type { Instance } from '@aws-sdk/client-ec2';
import type { AwsClients } from '../../connections/aws.ts';
import { ClientError } from '../../connections/errors.ts';
import { chunksOf, MAX_FILTER_VALUES } from '../../domain/pagination.ts';
import type { NodeState } from '../../domain/cluster.ts';
import { isExternalHostId, EXTERNAL_HOST_PLACEHOLDERS } from '../../domain/hosts.ts';
import { nodeName } from '../../domain/pki/facts.ts';
import { requireOutput } from '../../domain/plan.ts';
import { roleOfMachine } from '../../domain/zone/layout/machine-names.ts';
import {
  machineNames,
  resourceRefsByStep,
  type ZoneManifest,
} from '../../domain/zone/state/zone-manifest.ts';
import { instanceStep } from '../../domain/zone/steps/machine-steps.ts';
import { describeInstances } from '../../connections/ec2-readers.ts';

export interface ZoneMachine {
  /** Machine name, e.g. `worker-2`. */
  readonly machine: string;
  readonly role: string;
  /** Absent if the join stopped before an instance was launched. */
  readonly instanceId?: string;
  /** Host name. For a worker node, also the name of its Node object. */
  readonly node?: string;
  /** The machine's IP address. It is set only for a host outside EC2. */
  readonly address?: string;
}

export function listZoneMachines(manifest: ZoneManifest): ZoneMachine[] {
  const refs = resourceRefsByStep(manifest.made);
  return machineNames(manifest).map((machine) => {
    const role = roleOfMachine(machine);
    const instanceId = refs.get(instanceStep(machine))?.id;
    return {
      machine,
      role: role ?? '',
      ...(isExternalHostId(instanceId)
        ? { address: requireOutput(refs, instanceStep(machine), 'privateIp') }
        : {}),
      ...(instanceId === undefined ? {} : { instanceId }),
      ...(instanceId === undefined || role === undefined ? {} : { node: nodeName({ instanceId, role }) }),
    };
  });
}

/**
 * Finds a machine by its name, instance id or node name.
 *
 * @throws {ClientError} if the zone has no such machine
 */
export function findMachine(manifest: ZoneManifest, name: string): ZoneMachine {
  const machines = listZoneMachines(manifest);
  const found = machines.find(({ machine, instanceId, node }) =>
    [machine, instanceId, node, `${instanceId}.${machine}.zone.local`].includes(name),
  );
  if (found !== undefined) return found;
  throw new ClientError('usage', `Cannot find node "${name}" in zone "${manifest.zone}"`, {
    expectation: `one of ${machines.map(({ machine }) => machine).join(', ')}, or the id of its EC2 instance`,
  });
}

export interface MachineState extends ZoneMachine {
  /** EC2 state such as `running` or `stopped`; `gone` if the instance does not exist, `unknown` if EC2 is unreachable. */
  readonly state: string;
  readonly instanceType: string;
  readonly privateIp: string;
  /** Empty if the machine has no public IP address. */
  readonly publicIp: string;
  readonly launchedAt: string;
}

/** Reads the machines' current state from EC2. */
export async function describeMachineStates(
  { ec2 }: Pick<AwsClients, 'ec2'>,
  machines: readonly ZoneMachine[],
): Promise<MachineState[]> {
  const ids = machines.flatMap(({ instanceId }) => instanceId ?? []);
  const byId = await instances(ec2, ids);
  return machines.map((machine) => stateOf(machine, byId.get(machine.instanceId ?? ''), 'gone'));
}

/** Marks the machines' state as `unknown`, for use when EC2 is unreachable. */
export const withUnknownMachineState = (machines: readonly ZoneMachine[]): MachineState[] =>
  machines.map((machine) => stateOf(machine, undefined, 'unknown'));

const stateOf = (machine: ZoneMachine, instance: Instance | undefined, otherwise: string): MachineState => ({
  ...machine,
  state: instance?.State?.Name ?? otherwise,
  instanceType: instance?.InstanceType ?? '',
  privateIp: instance?.PrivateIpAddress ?? '',
  publicIp: instance?.PublicIpAddress ?? '',
  launchedAt: instance?.LaunchTime?.toISOString() ?? '',
  // A non-EC2 host counts as running. Only its Kubernetes node status can show a failure.
  ...(machine.address && {
    state: 'running',
    instanceType: EXTERNAL_HOST_PLACEHOLDERS.instanceType,
    privateIp: machine.address,
  }),
});

/** A machine and the status of its Kubernetes node. */
export interface MachineView extends MachineState {
  /** Null if the status is unknown or the machine is not a Kubernetes node, as with borders and directors. */
  readonly kubernetes: NodeState | null;
}

export const withKubernetesNodeStatus = (
  machines: readonly MachineState[],
  nodes: readonly NodeState[] = [],
): MachineView[] =>
  machines.map((machine) => ({
    ...machine,
    kubernetes: nodes.find(({ instanceId }) => instanceId === machine.instanceId) ?? null,
  }));

/** Describes instances, keyed by id. Uses a filter, because `InstanceIds` fails if one instance no longer exists. */
async function instances(ec2: AwsClients['ec2'], ids: readonly string[]): Promise<Map<string, Instance>> {
  const batches = chunksOf(ids, MAX_FILTER_VALUES).map((Values) =>
    describeInstances({ ec2 }, [{ Name: 'instance-id', Values }]),
  );
  const found = (await Promise.all(batches)).flat();
  return new Map(found.map((instance) => [instance.InstanceId ?? '', instance]));
}
