import type { MachineRole } from '../../pki/facts.ts';
import { DEFAULT_VOLUME_GIB, type Volume } from '../../volume.ts';
import {
  nodePodCidr,
  addressOfMachineSlot,
  zoneAddresses,
  type SubnetName,
  type ZoneAddresses,
} from './addresses.ts';
import { pickInstanceOptions, type InstanceOptions } from '../../resources/instance-options.ts';
import { labelsForSchedulingGroups, NO_PODS_LABEL, SLOT_LABEL } from '../spec/node-labels.ts';
import type { ZoneFacts } from './facts.ts';
import { zoneDomain, type ZoneSpec } from '../spec/spec.ts';
import { zoneName } from '../spec/zone-names.ts';
import {
  EXTERNAL_HOST_PLACEHOLDERS,
  GENESIS_DIRECTOR,
  type ExternalHost,
  type GenesisHost,
} from '../../hosts.ts';
import type { PoolSettings } from '../../resources/instance-pool-settings.ts';
import { poolSettingsOf } from './pool-settings.ts';
import { initialWorkerSlots } from './pool-slots.ts';
import { labelsForTaints } from '../../machines/taints.ts';
import { hasScalingPool } from '../spec/pool-size.ts';

const DATA_GIB = 100;

/** One machine of a zone, with its subnet and addresses assigned. */
export interface MachinePlan extends InstanceOptions, PoolSettings {
  /** The machine's name, e.g. `director-0`. The ids of its steps start with `machines/<name>/`. */
  readonly name: string;
  readonly role: MachineRole;
  readonly slot: number;
  readonly instanceType: string;
  readonly rootVolume: Volume;
  /** Set for a director that keeps etcd on a separate volume. */
  readonly etcdVolume?: Volume;
  /** Set for a director if the zone file sets etcd's quota. */
  readonly etcdQuotaGib?: number;
  /** Set for a worker node with a data volume, which outlives the instance. */
  readonly dataVolume?: Volume;
  /** Set for a machine outside EC2. `subnet` and `rootVolume` do not apply to it. */
  readonly host?: ExternalHost | GenesisHost;
  readonly subnet: SubnetName;
  readonly availabilityZone: string;
  readonly privateIp: string;
  /** The index of a worker node's pool. Set only in a zone with a pool that scales. */
  readonly pool?: number;
  /** The pod CIDR of a worker node. */
  readonly podCidr?: string;
  /** Labels of the machine's Kubernetes Node. Absent for borders and directors, which run no kubelet. */
  readonly labels?: Readonly<Record<string, string>>;
}

/** The common input of all functions that build a zone's steps. */
export interface ZoneLayout {
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
  /** The zone's name, e.g. `zone03`. */
  readonly zone: string;
  /** The zone's DNS domain, e.g. `zone03.prod.example.com`. */
  readonly domain: string;
  readonly addresses: ZoneAddresses;
  readonly machines: readonly MachinePlan[];
}

/** The layout of a new zone, with the machines that its spec asks for. */
export const initialZoneLayout = (spec: ZoneSpec, facts: ZoneFacts): ZoneLayout =>
  zoneLayoutWithMachines(spec, facts, initialMachines(spec, facts.genesis));

/** The machines that a new zone is created with. */
export const initialMachines = (spec: ZoneSpec, genesis?: GenesisHost): MachinePlan[] => [
  ...indices(spec.border.count).map((slot) => planMachineInSlot(spec, 'border', slot)),
  ...(genesis ? [planGenesisHost(spec, genesis)] : []),
  ...indices(spec.director.count - (genesis ? 1 : 0)).map((slot) =>
    planMachineInSlot(spec, 'director', slot),
  ),
  ...(initialWorkerSlots(spec) ?? []).map(({ pool, slot }) => planMachineInSlot(spec, 'worker', slot, pool)),
];

/** The layout of a zone with the given machines, which can differ from the spec after joins and removals. */
export const zoneLayoutWithMachines = (
  spec: ZoneSpec,
  facts: ZoneFacts,
  machines: readonly MachinePlan[],
): ZoneLayout => ({
  spec,
  facts,
  zone: zoneName(spec.zone),
  domain: zoneDomain(spec),
  addresses: zoneAddressesFromSpec(spec),
  machines,
});

export const zoneAddressesFromSpec = (spec: ZoneSpec): ZoneAddresses =>
  zoneAddresses({
    environmentIndex: spec.environment.index,
    zoneIndex: spec.zone,
    vpcCidr: spec.network.cidr,
    availabilityZones: spec.availabilityZones,
    podCidr: spec.kubernetes.podCidr,
    serviceCidr: spec.kubernetes.serviceCidr,
  });

/**
 * Plans the machine with the given role and number (`slot`): its size, subnet, addresses and labels.
 *
 * @param pool for a worker node, the index of its pool in `spec.workers`
 * @throws {RangeError} when there is no such slot or pool
 */
export function planMachineInSlot(spec: ZoneSpec, role: MachineRole, slot: number, pool = 0): MachinePlan {
  const settings = {
    dataVolume: undefined,
    pods: true,
    labels: {},
    groups: [],
    ...roleSettings(spec, role, pool),
  };
  const { instanceType, rootVolume, labels, groups, pods, dataVolume } = settings;
  const { etcdVolume, etcdQuotaGib } = spec.director;
  const machine = {
    name: `${role}-${slot}`,
    role,
    slot,
    instanceType,
    rootVolume: { sizeGib: DEFAULT_VOLUME_GIB[role], ...rootVolume },
    ...pickInstanceOptions(settings),
    ...(dataVolume && { dataVolume: { sizeGib: DATA_GIB, ...dataVolume } }),
    ...(role === 'director' && etcdQuotaGib !== undefined ? { etcdQuotaGib } : {}),
    ...addressOfMachineSlot(zoneAddressesFromSpec(spec), role, slot),
  };
  if (role === 'director' && etcdVolume) {
    return { ...machine, etcdVolume: { sizeGib: DEFAULT_VOLUME_GIB.etcd, ...etcdVolume } };
  }
  if (role !== 'worker') return machine;
  const podCidr = nodePodCidr(spec.kubernetes.podCidr, slot);
  const poolLabels = {
    ...labels,
    ...labelsForSchedulingGroups(groups),
    ...(pods === false ? { [NO_PODS_LABEL]: 'true' } : {}),
  };
  const worker = {
    ...machine,
    ...poolSettingsOf(spec, spec.workers[pool]!),
    ...(hasScalingPool(spec) && { pool }),
  };
  return { ...worker, podCidr, labels: nodeLabels(spec, worker, poolLabels) };
}

/** Plans a worker node outside EC2. It gets its name and pod CIDR from its number (`slot`), and is in no node pool. */
export function planExternalHost(spec: ZoneSpec, slot: number, host: ExternalHost): MachinePlan {
  const { name, role, subnet } = planMachineInSlot(spec, 'worker', slot);
  const machine = {
    name,
    role,
    slot,
    subnet,
    rootVolume: {},
    ...EXTERNAL_HOST_PLACEHOLDERS,
    privateIp: host.address,
    host,
  };
  return {
    ...machine,
    podCidr: nodePodCidr(spec.kubernetes.podCidr, slot),
    labels: nodeLabels(spec, machine, {}),
  };
}

/** Plans the director outside EC2. It keeps etcd on its own disk, whatever `director.etcdVolume` says. */
export function planGenesisHost(spec: ZoneSpec, host: GenesisHost): MachinePlan {
  const { name, role, slot, subnet, etcdQuotaGib } = planMachineInSlot(
    spec,
    'director',
    GENESIS_DIRECTOR.slot,
  );
  return {
    name,
    role,
    slot,
    subnet,
    rootVolume: {},
    ...(etcdQuotaGib === undefined ? {} : { etcdQuotaGib }),
    ...EXTERNAL_HOST_PLACEHOLDERS,
    privateIp: host.address,
    host,
  };
}

/** Like `planMachineInSlot`, for a machine that a zone already has and that can therefore be its genesis host. */
export const planExistingMachine = (
  { spec, facts }: { readonly spec: ZoneSpec; readonly facts?: ZoneFacts | undefined },
  role: MachineRole,
  slot: number,
): MachinePlan =>
  facts?.genesis && role === 'director' && slot === GENESIS_DIRECTOR.slot
    ? planGenesisHost(spec, facts.genesis)
    : planMachineInSlot(spec, role, slot);

function roleSettings(spec: ZoneSpec, role: MachineRole, pool: number) {
  if (role !== 'worker') return spec[role];
  const found = spec.workers[pool];
  if (found !== undefined) return found;
  throw new RangeError(
    `Cannot place a worker node in pool ${pool}: there are pools 0 to ${spec.workers.length - 1} under "workers" in the zone file`,
  );
}

const indices = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

// The region, zone and instance-type labels are standard:
// https://kubernetes.io/docs/reference/labels-annotations-taints/
const nodeLabels = (spec: ZoneSpec, machine: MachinePlan, poolLabels: Readonly<Record<string, string>>) => ({
  ...spec.labels,
  ...poolLabels,
  ...labelsForTaints(machine.taints),
  'topology.kubernetes.io/region': spec.region,
  'topology.kubernetes.io/zone': machine.availabilityZone,
  // The kubelet sets this label too, and only it knows which of its pool's types the node got.
  ...(!machine.spot && !machine.otherTypes && { 'node.kubernetes.io/instance-type': machine.instanceType }),
  'node-role.kubernetes.io/worker': '',
  'zonewright.dev/zone': zoneName(spec.zone),
  [SLOT_LABEL]: String(machine.slot),
});

export const machinesWithRole = (layout: ZoneLayout, role: MachineRole): MachinePlan[] =>
  layout.machines.filter((machine) => machine.role === role);

/** The URL of the API server inside the VPC. */
export function apiEndpoint(layout: ZoneLayout): string {
  const [first] = machinesWithRole(layout, 'director');
  return `https://${first?.privateIp ?? layout.addresses.apiServiceIp}:6443`;
}

/** Whether the public subnets will hold load balancers, created by zonewright or by the cloud controller manager. */
export const hasLoadBalancers = ({ spec: { border, api, resources = [] } }: ZoneLayout): boolean =>
  border.loadBalancer === true ||
  api?.by === 'load-balancer' ||
  resources.some(({ role }) => role === 'cloud-controller');
