/** Simulates an EC2 instance's environment (DHCP, DNS, IMDS, S3, STS) in the test's network namespace. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { VPC_RESOLVER } from '../../../agents/configs/resolvers.ts';
import { handleMetadataRequest } from '../../../sandbox/machines/metadata/handler.ts';
import { SessionTokens } from '../../../sandbox/machines/metadata/tokens.ts';
import type { InstanceMetadata, MetadataSource } from '../../../sandbox/machines/model.ts';
import { runHostCommand } from '../../../sandbox/network/commands.ts';
import { CREDENTIALS, openSts, openTestStore, REGION, type TestStore } from '../../machine/stand-ins.ts';

export const DIRECTOR = '172.16.0.70';
export const WORKER = '172.16.0.90';
export const USER_ID = 'AROAEXAMPLE:i-0123456789abcdef0';
/** A simulated internet host, which responds with the client's address. */
export const INTERNET_HOST = '198.51.100.7';
const GATEWAY = '172.16.0.1';
/** The VPC's resolver, at both of its addresses. */
const RESOLVERS = ['172.16.0.2', VPC_RESOLVER];
const METADATA = '169.254.169.254';

/** The fields that differ between the two instances, which use the same IP address one after the other. */
export type Instance = Pick<InstanceMetadata, 'instanceId' | 'macAddress'>;
export const BUILDER_INSTANCE: Instance = {
  instanceId: 'i-0b0b0b0b0b0b0b0b0',
  macAddress: '06:00:00:00:00:0b',
};
export const WORKER_INSTANCE: Instance = {
  instanceId: 'i-0123456789abcdef0',
  macAddress: '06:00:00:00:00:0a',
};

/** Commands that set up the worker's subnet, its gateway and the internet host. `tap0` is the worker's link. */
export const NETWORK = [
  'ip link set lo up',
  'ip tuntap add tap0 mode tap',
  'ip link set tap0 up',
  `ip addr add ${GATEWAY}/24 dev tap0`,
  ...[...RESOLVERS, DIRECTOR, METADATA, INTERNET_HOST].map((address) => `ip addr add ${address}/32 dev tap0`),
  `ip route add 10.64.3.0/24 via ${WORKER} dev tap0`,
];

const FACTS: Omit<InstanceMetadata, 'userData' | keyof Instance> = {
  imageId: 'ami-0123456789abcdef0',
  instanceType: 'm6i.large',
  hostname: 'ip-172-16-0-90.ec2.internal',
  privateIp: WORKER,
  interfaceId: 'eni-0123456789abcdef0',
  subnetId: 'subnet-0123456789abcdef0',
  subnetCidr: '172.16.0.0/24',
  vpcId: 'vpc-0123456789abcdef0',
  vpcCidrs: ['172.16.0.0/23'],
  rootDeviceName: '/dev/xvda',
  availabilityZone: `${REGION}a`,
  region: REGION,
  accountId: '123456789012',
  securityGroupNames: ['worker'],
  tags: {},
  tagsInMetadata: false,
  instanceProfile: { arn: 'arn:aws:iam::123456789012:instance-profile/w', id: 'AIPAEXAMPLE', roleName: 'w' },
};

export interface SimulatedVpc extends AsyncDisposable {
  readonly store: TestStore;
  /** Variables for the machine's `/etc/environment`. */
  readonly environment: Readonly<Record<string, string>>;
  /** Serves DHCP and DNS as a VPC does, with the dnsmasq in the machine's root file system. */
  serveNames(root: string): void;
  /** Sets what the metadata service answers from now on. */
  serveMetadata(instance: Instance, userData: string): void;
}

export async function openSimulatedVpc(): Promise<SimulatedVpc> {
  const store = await openTestStore(GATEWAY);
  const sts = await openSts(USER_ID, GATEWAY);
  let facts: InstanceMetadata | undefined;
  const source: MetadataSource = {
    facts: async () => facts,
    credentials: async () => ({ ...CREDENTIALS, token: '', expiration: new Date(Date.now() + 3_600_000) }),
  };
  const tokens = new SessionTokens();
  const metadata = createServer(async ({ method = '', url = '', headers }, response) => {
    const request = { method, path: url.split('?')[0] ?? '', headers, vpcId: FACTS.vpcId, address: WORKER };
    const found = await handleMetadataRequest(request, source, tokens);
    response.writeHead(found.status, { server: 'EC2ws', ...found.headers }).end(found.body);
  }).listen(80, METADATA);
  const world = createServer(({ socket }, response) => response.end(socket.remoteAddress)).listen(
    80,
    INTERNET_HOST,
  );
  await Promise.all([metadata, world].map((server) => server.listening || once(server, 'listening')));
  const children: ChildProcess[] = [];
  return {
    store,
    environment: { AWS_ENDPOINT_URL: store.endpoint, AWS_ENDPOINT_URL_STS: sts.url },
    serveNames: (root) => void children.push(dnsmasq(root)),
    serveMetadata(instance, userData) {
      facts = { ...FACTS, ...instance, userData: Buffer.from(userData) };
    },
    async [Symbol.asyncDispose]() {
      for (const child of children) child.kill();
      for (const server of [metadata, world]) {
        server.closeAllConnections();
        server.close();
      }
      for (const each of [sts, store]) await each[Symbol.asyncDispose]();
    },
  };
}

function dnsmasq(root: string): ChildProcess {
  const macs = [BUILDER_INSTANCE, WORKER_INSTANCE].map(({ macAddress }) => macAddress).join();
  const options = [
    '--interface=tap0',
    '--bind-interfaces',
    '--except-interface=lo',
    `--listen-address=${RESOLVERS.join()}`,
    `--dhcp-range=${WORKER},static,3600`,
    `--dhcp-host=${macs},${WORKER}`,
    '--dhcp-leasefile=/tmp/leases',
    `--dhcp-option=3,${GATEWAY}`,
    `--dhcp-option=6,${RESOLVERS[0]}`,
    '--no-resolv',
    '--user=root',
    `--address=/example.com/${INTERNET_HOST}`,
  ];
  const args = [root, '/usr/sbin/dnsmasq', '--keep-in-foreground', '--conf-file=/dev/null', ...options];
  return spawn('chroot', args, { stdio: 'inherit' });
}

export const createNetwork = (): Promise<string> => runHostCommand('sh', ['-ec', NETWORK.join('\n')]);
