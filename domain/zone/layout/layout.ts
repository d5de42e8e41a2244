import type { MachineRole } from '../../pki/facts.ts';
import type { Volume } from '../../volume.ts';
import { nodePodCidr, slotAddress, zoneAddresses, type SubnetName, type ZoneAddresses } from './addresses.ts';
import { groupLabels, NO_PODS } from '../spec/node-labels.ts';
import type { ZoneFacts } from './facts.ts';
import { zoneDomain, zoneName, type ZoneSpec } from '../spec/spec.ts';
import { OUTSIDE, type Host } from '../../hosts.ts';

/** Where nothing else is said: a director has etcd on it, a worker the images of its pods. */
const ROOT_GIB: Readonly<Record<MachineRole, number>> = { border: 16, director: 32, worker: 64 };
/** etcd holds 8 GiB at most, twice while it is defragmented: https://etcd.io/docs/v3.6/dev-guide/limit/ */
const ETCD_GIB = 20;
const DATA_GIB = 100;

/** One machine of a zone, placed. */
export interface MachinePlan {
  /** `director-0`; also the middle of its steps' names. */
  readonly name: string;
  readonly role: MachineRole;
  readonly slot: number;
  readonly instanceType: string;
  readonly rootVolume: Volume;
  /** Of a director whose etcd has a volume of its own. */
  readonly etcdVolume?: Volume;
  /** Of a worker whose data outlives its machine. */
  readonly dataVolume?: Volume;
  readonly tenancy?: 'dedicated';
  /** The disks of its type are mounted. */
  readonly ephemeral?: true;
  /** Of a worker that is not EC2's: subnet and volume mean nothing then. */
  readonly host?: Host;
  readonly subnet: SubnetName;
  readonly availabilityZone: string;
  readonly privateIp: string;
  /** A worker's share of the pod range. */
  readonly podCidr?: string;
  /** Labels of its Node; machines without a kubelet have none. */
  readonly labels?: Readonly<Record<string, string>>;
}

/** What every group of steps is planned from. */
export interface ZoneLayout {
  readonly spec: ZoneSpec;
  readonly facts: ZoneFacts;
  /** `zone03` */
  readonly zone: string;
  /** `zone03.prod.example.com` */
  readonly domain: string;
  readonly addresses: ZoneAddresses;
  readonly machines: readonly MachinePlan[];
}

/** The zone as its specification says it: what it is created with. */
export const layOut = (spec: ZoneSpec, facts: ZoneFacts): ZoneLayout =>
  layOutMachines(spec, facts, machinesIn(spec));

/** Machines that a zone is created with. */
export const machinesIn = (spec: ZoneSpec): MachinePlan[] => [
  ...counted(spec.border.count).map((slot) => placeMachine(spec, 'border', slot)),
  ...counted(spec.director.count).map((slot) => placeMachine(spec, 'director', slot)),
  ...spec.workers
    .flatMap((pool, at) => counted(pool.count).map(() => at))
    .map((pool, slot) => placeMachine(spec, 'worker', slot, pool)),
];

/** The zone with these machines, whatever its specification counts: some have joined it, some have left. */
export const layOutMachines = (
  spec: ZoneSpec,
  facts: ZoneFacts,
  machines: readonly MachinePlan[],
): ZoneLayout => ({
  spec,
  facts,
  zone: zoneName(spec.zone),
  domain: zoneDomain(spec),
  addresses: addressesOf(spec),
  machines,
});

export const addressesOf = (spec: ZoneSpec): ZoneAddresses =>
  zoneAddresses({
    environmentIndex: spec.environment.index,
    zoneIndex: spec.zone,
    vpcCidr: spec.network.cidr,
    availabilityZones: spec.availabilityZones,
    podCidr: spec.kubernetes.podCidr,
    serviceCidr: spec.kubernetes.serviceCidr,
  });

/**
 * One machine in its slot.
 *
 * @param pool place of a worker's pool in the specification
 * @throws {RangeError} when there is no such slot or pool
 */
export function placeMachine(spec: ZoneSpec, role: MachineRole, slot: number, pool = 0): MachinePlan {
  const { instanceType, rootVolume, labels, groups, pods, tenancy, ephemeral, dataVolume } = {
    dataVolume: undefined,
    pods: true,
    labels: {},
    groups: [],
    ...sizeOf(spec, role, pool),
  };
  const machine = {
    name: `${role}-${slot}`,
    role,
    slot,
    instanceType,
    rootVolume: { sizeGib: ROOT_GIB[role], ...rootVolume },
    ...(tenancy && { tenancy }),
    ...(ephemeral && { ephemeral }),
    ...(dataVolume && { dataVolume: { sizeGib: DATA_GIB, ...dataVolume } }),
    ...slotAddress(addressesOf(spec), role, slot),
  };
  const { etcdVolume } = spec.director;
  if (role === 'director' && etcdVolume) {
    return { ...machine, etcdVolume: { sizeGib: ETCD_GIB, ...etcdVolume } };
  }
  if (role !== 'worker') return machine;
  const podCidr = nodePodCidr(spec.kubernetes.podCidr, slot);
  const ofPool = { ...labels, ...groupLabels(groups), ...(pods === false ? { [NO_PODS]: 'true' } : {}) };
  return { ...machine, podCidr, labels: nodeLabels(spec, machine, ofPool) };
}

/** A host that is not EC2's in the slot of a worker, of which it has the name and the range of pods. It is of no pool. */
export function placeHost(spec: ZoneSpec, slot: number, host: Host): MachinePlan {
  const { name, role, subnet } = placeMachine(spec, 'worker', slot);
  const machine = { name, role, slot, subnet, rootVolume: {}, ...OUTSIDE, privateIp: host.address, host };
  return {
    ...machine,
    podCidr: nodePodCidr(spec.kubernetes.podCidr, slot),
    labels: nodeLabels(spec, machine, {}),
  };
}

function sizeOf(spec: ZoneSpec, role: MachineRole, pool: number) {
  if (role !== 'worker') return spec[role];
  const found = spec.workers[pool];
  if (found !== undefined) return found;
  throw new RangeError(
    `Cannot place a worker in pool ${pool}: there are pools 0 to ${spec.workers.length - 1}`,
  );
}

const counted = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

// The first three are well known: https://kubernetes.io/docs/reference/labels-annotations-taints/
const nodeLabels = (spec: ZoneSpec, machine: MachinePlan, ofPool: Readonly<Record<string, string>>) => ({
  ...spec.labels,
  ...ofPool,
  'topology.kubernetes.io/region': spec.region,
  'topology.kubernetes.io/zone': machine.availabilityZone,
  'node.kubernetes.io/instance-type': machine.instanceType,
  'node-role.kubernetes.io/worker': '',
  'zonewright.dev/zone': zoneName(spec.zone),
  'zonewright.dev/slot': String(machine.slot),
});

export const machinesOf = (layout: ZoneLayout, role: MachineRole): MachinePlan[] =>
  layout.machines.filter((machine) => machine.role === role);

/** Where the API server is reached from inside the VPC. */
export function apiEndpoint(layout: ZoneLayout): string {
  const [first] = machinesOf(layout, 'director');
  return `https://${first?.privateIp ?? layout.addresses.apiServiceIp}:6443`;
}

/** Whether AWS places load balancers in its public subnets: its own, or those of its cluster. */
export const hasBalancers = ({ spec: { border, api, resources = [] } }: ZoneLayout): boolean =>
  border.loadBalancer === true ||
  api?.by === 'load-balancer' ||
  resources.some(({ role }) => role === 'cloud-controller');
