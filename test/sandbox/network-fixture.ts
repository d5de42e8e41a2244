/** A network model with two subnets, and helpers to run commands in its namespaces. */
import { sandboxAddresses } from '../../sandbox/addresses.ts';
import { CommandError, runHostCommand } from '../../sandbox/network/commands.ts';
import type { NetworkSettings } from '../../sandbox/network/internet.ts';
import type {
  InterfaceModel,
  NetworkModel,
  SandboxAddresses,
  SecurityRuleModel,
} from '../../sandbox/network/model.ts';

/** Each test file has its own index. They are the highest, so a user's sandbox is unlikely to hold them. */
export const ADDRESSES: SandboxAddresses = sandboxAddresses(15);
export const METADATA_TEST_ADDRESSES: SandboxAddresses = sandboxAddresses(14);
export const MACHINES_TEST_ADDRESSES: SandboxAddresses = sandboxAddresses(13);
export const OWNER_TEST_ADDRESSES: SandboxAddresses = sandboxAddresses(12);

/** Network settings with fixed service addresses. Nothing listens on them unless a test does. */
export const settings = (addresses: SandboxAddresses): NetworkSettings => ({
  addresses,
  awsEndpoint: { host: addresses.computer, port: 18_080 },
  temporal: { host: addresses.computer, port: 17_233 },
});

export const allTraffic = (cidr: string): SecurityRuleModel => ({ protocol: '-1', peer: { cidr } });
export const tcp = (port: number, peer: SecurityRuleModel['peer']): SecurityRuleModel => ({
  protocol: 'tcp',
  fromPort: port,
  toPort: port,
  peer,
});

/** `a` is in a public subnet with an Elastic IP, `b` and `c` are private. All egress is allowed, and no ingress. */
export function model(changes: Partial<NetworkModel> = {}): NetworkModel {
  return {
    vpcs: [{ id: 'vpc-one', cidrs: ['172.16.0.0/23'], internetGateway: true }],
    subnets: [
      { id: 'subnet-public', vpcId: 'vpc-one', cidr: '172.16.0.0/26', routeTableId: 'rtb-public' },
      { id: 'subnet-private', vpcId: 'vpc-one', cidr: '172.16.0.64/26', routeTableId: 'rtb-private' },
    ],
    routeTables: [
      {
        id: 'rtb-public',
        vpcId: 'vpc-one',
        routes: [{ destination: '0.0.0.0/0', target: { kind: 'internet-gateway' } }],
      },
      { id: 'rtb-private', vpcId: 'vpc-one', routes: [] },
    ],
    interfaces: [
      networkInterface('a', '172.16.0.10', 'subnet-public', { publicIp: '198.19.30.10' }),
      networkInterface('b', '172.16.0.70', 'subnet-private'),
      networkInterface('c', '172.16.0.71', 'subnet-private'),
    ],
    natGateways: [],
    securityGroups: [{ id: 'sg-one', vpcId: 'vpc-one', ingress: [], egress: [allTraffic('0.0.0.0/0')] }],
    ...changes,
  };
}

export function networkInterface(
  name: string,
  privateIp: string,
  subnetId: string,
  changes: Partial<InterfaceModel> = {},
): InterfaceModel {
  const last = Number(privateIp.split('.')[3]).toString(16).padStart(2, '0');
  return {
    id: `eni-${name}`,
    instanceId: `i-${name}`,
    vpcId: 'vpc-one',
    subnetId,
    privateIp,
    macAddress: `02:00:00:00:00:${last}`,
    sourceDestCheck: true,
    securityGroupIds: ['sg-one'],
    metadataHopLimit: 1,
    ...changes,
  };
}

/** Runs a command in the namespace at a path. Returns false if it fails or takes longer than `seconds`. */
export async function succeeds(namespace: string, command: readonly string[], seconds = 1): Promise<boolean> {
  try {
    await runHostCommand('nsenter', [`--net=${namespace}`, 'timeout', String(seconds), ...command]);
    return true;
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}
