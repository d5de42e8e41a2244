/** Keeps the sandbox's Linux network in sync with the emulator's EC2 records. */
import type { Network } from '../../network/model.ts';
import type { Emulator } from '../proxy/emulator.ts';
import { xmlItems } from '../proxy/xml.ts';
import type { InstanceRecord } from './instance-record.ts';
import {
  buildNetworkModel,
  NETWORK_DESCRIBE_CALLS,
  type NonInstanceEniOwners,
  type NatGatewayState,
  type NetworkRecords,
  type NetworkResponseField,
} from './network-records.ts';

/** Matches the mutating EC2 actions that never affect the network. */
const UNRELATED = /Tags$|Image|Snapshot|Volume|KeyPair|LaunchTemplate|^AllocateAddress$|^RebootInstances$/;

const ALL = Object.keys(NETWORK_DESCRIBE_CALLS) as NetworkResponseField[];

/** The resource sets that each call can change. Calls not listed here reload all sets, which is slower. */
const CHANGED: ReadonlyArray<readonly [calls: RegExp, changed: readonly NetworkResponseField[]]> = [
  [/SecurityGroup/, ['securityGroupInfo']],
  [/NetworkAcl/, ['networkAclSet']],
  [/InternetGateway$/, ['internetGatewaySet', 'routeTableSet']],
  [/Route(Table)?(Association)?$/, ['routeTableSet']],
  [/Subnet$/, ['subnetSet', 'routeTableSet']],
  [/Address$/, ['networkInterfaceSet', 'natGatewaySet']],
  [/NetworkInterface/, ['networkInterfaceSet', 'routeTableSet']],
  [/NatGateway$/, ['natGatewaySet', 'networkInterfaceSet', 'routeTableSet']],
  [/Instance(s|Attribute|MetadataOptions)$/, ['reservationSet', 'networkInterfaceSet', 'routeTableSet']],
];

export class NetworkMirror {
  readonly #emulator: Emulator;
  readonly #network: Network;
  readonly #natGateways: (id: string) => NatGatewayState | undefined;
  readonly #instances: () => readonly InstanceRecord[];
  readonly #records: NetworkRecords = {};
  #applied = '';
  readonly guests: NonInstanceEniOwners = new Map();

  constructor(
    emulator: Emulator,
    network: Network,
    natGateways: (id: string) => NatGatewayState | undefined,
    instances: () => readonly InstanceRecord[],
  ) {
    this.#instances = instances;
    this.#emulator = emulator;
    this.#network = network;
    this.#natGateways = natGateways;
  }

  /** Updates the network after a call that may have changed it. */
  async syncAfter(action: string): Promise<void> {
    if (UNRELATED.test(action)) return;
    await this.apply(CHANGED.find(([calls]) => calls.test(action))?.[1]);
  }

  /** Reloads the given resource sets and applies the resulting model to the network. */
  async apply(changed: readonly NetworkResponseField[] = ALL): Promise<void> {
    const machines = this.#instances().filter(({ isHollow, state }) => !isHollow && state !== 'terminated');
    const ids = machines.map(({ id }, at) => [`InstanceId.${at + 1}`, id] as const);
    const read = async (source: NetworkResponseField): Promise<void> => {
      // Without ids, the emulator returns only the first 100 instances ever launched.
      const only = source === 'reservationSet' ? ids : undefined;
      const found =
        only?.length === 0
          ? {}
          : await this.#emulator.ec2(NETWORK_DESCRIBE_CALLS[source], Object.fromEntries(only ?? []));
      this.#records[source] = xmlItems(found, source);
    };
    await Promise.all(changed.map(read));
    const publicIpOf = (id: string) => machines.find((one) => one.id === id)?.publicIp;
    const model = buildNetworkModel(this.#records, this.#natGateways, publicIpOf, this.guests);
    const text = JSON.stringify(model);
    if (text === this.#applied) return;
    this.#applied = '';
    await this.#network.apply(model);
    this.#applied = text;
  }
}
