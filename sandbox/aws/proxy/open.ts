/** Assembles the AWS API proxy: authentication, rules, fault injection, S3 and the control API. */
import { join } from 'node:path';
import pLimit from 'p-limit';
import type { LoadBalancerNodeStarter } from '../../balancer/model.ts';
import type { Machines, MetadataSource } from '../../machines/model.ts';
import type { Network, SandboxAddresses } from '../../network/model.ts';
import { createUnbootedInstanceApi } from '../ec2/hollow.ts';
import { bootNonEc2Host, removeNonEc2Hosts } from '../ec2/hosts.ts';
import { ImageStore, type StoredImage } from '../ec2/images.ts';
import { Instances } from '../ec2/instances.ts';
import { SimulatedInstanceMetadataSource } from '../ec2/metadata-source.ts';
import { NatGateways } from '../ec2/nat-gateways.ts';
import { NetworkMirror } from '../ec2/network-mirror.ts';
import { Authorizer } from '../iam/access.ts';
import { Identities } from '../iam/identity.ts';
import { Route53 } from '../route53/service.ts';
import { cloudFormationEmulation } from '../rules/cloudformation.ts';
import { requireInstance } from '../rules/describe-instances.ts';
import { createAwsProxyMiddlewares } from '../rules/index.ts';
import { iamPolicySimulatorEmulation } from '../rules/simulations.ts';
import { ConditionalWrites } from '../s3/conditional-writes.ts';
import { ObjectKeyStates } from '../s3/key-states.ts';
import { S3Server } from '../s3/server.ts';
import { BucketSettings } from '../s3/settings.ts';
import { CallLog } from './call-log.ts';
import type { AwsBehaviorMiddleware } from './call.ts';
import { handleControlRequest, type ProxyControlApiDependencies } from './control.ts';
import { Emulator } from './emulator.ts';
import { Faults } from './faults.ts';
import { listAllResources } from './inventory.ts';
import type { AwsProfile } from './profiles.ts';
import { AwsProxyServer } from './server.ts';
import { EventualConsistencySimulator } from './stale-reads.ts';
import type { SimulatedAccount } from './world.ts';
import { xmlItems, xmlText } from './xml.ts';
import { interruptSpotInstances } from '../rules/spot-interruptions.ts';
import { HOUR } from '../../../domain/durations.ts';
import { EmailEmulation } from '../rules/email.ts';
import { AlarmEmulation } from '../rules/alarms.ts';

export interface AwsProxyOptions {
  readonly home: string;
  readonly region: string;
  readonly accountId: string;
  readonly addresses: SandboxAddresses;
  readonly admin: { readonly accessKeyId: string; readonly secretAccessKey: string };
  readonly motoUrl: string;
  readonly s3: { readonly url: string; readonly accessKeyId: string; readonly secretAccessKey: string };
  readonly network: Network;
  readonly machines: Machines;
  readonly startBalancer: LoadBalancerNodeStarter;
  readonly profile: AwsProfile;
  /** An extra proxy rule that wraps all others, so it sees responses exactly as clients receive them. */
  readonly watch?: AwsBehaviorMiddleware;
  /** Includes request parameters in the call log. */
  readonly logsParameters?: boolean;
}

export interface AwsProxy {
  readonly metadata: MetadataSource;
  readonly route53: Route53;
  readonly faults: Faults;
  readonly world: SimulatedAccount;
  /** Starts listening and returns the bound port. */
  listen(host: string, port: number): Promise<number>;
  registerSourceImage(name: string, folder: string): StoredImage;
  /** Sets the callback that delegates a domain in the root name server. */
  onDomain(register: (domain: string) => Promise<void>): void;
  close(): Promise<void>;
}

/** Resets the emulator and creates the proxy. */
export async function openAwsProxy(options: AwsProxyOptions): Promise<AwsProxy> {
  const { region, accountId, home, addresses } = options;
  const emulator = new Emulator(options.motoUrl, region, accountId);
  await emulator.reset();
  const identities = new Identities(accountId, options.admin);
  const faults = new Faults();
  const stale = new EventualConsistencySimulator(options.profile.unseenSeconds);
  const log = new CallLog(join(home, 'log', 'aws-calls.jsonl'), options.logsParameters);
  const server = new S3Server(options.s3.url, options.s3.accessKeyId, options.s3.secretAccessKey, region);
  const settings = new BucketSettings(join(home, 's3-settings.json'));
  const world = createWorld(options, emulator, identities, (action, params) =>
    proxy.read('ec2', action, params),
  );
  const access = new Authorizer({ ...world, unseenMs: world.delays.policyMs });
  const metadata = new SimulatedInstanceMetadataSource(world);
  const email = new EmailEmulation(emulator);
  const alarms = new AlarmEmulation(email);
  let register = (_domain: string): Promise<void> => Promise.resolve();
  const controlParts: ProxyControlApiDependencies = {
    log,
    faults,
    email,
    alarms,
    retire: (id, inHours) => void (requireInstance(world, id).retiresAt = Date.now() + inHours * HOUR),
    computer: addresses.computer,
    quotas: world.quotas,
    plan: world.plan,
    capacity: world.capacity,
    inventory: () => listAllResources(world, server),
    health: async () => void (await emulator.ec2('DescribeRegions')),
    setLink: (id: string, up: boolean) => setLink(world, id, up),
    interrupt: (interruption) => interruptSpotInstances(world, interruption),
    bootHost: (host) => bootNonEc2Host(world, home, host),
    hollow: createUnbootedInstanceApi(world, metadata),
    removeHosts: () => removeNonEc2Hosts(world),
    registerDomain: (domain: string) => register(domain),
  };
  const proxy: AwsProxyServer = new AwsProxyServer({
    world,
    identities,
    access,
    faults,
    stale,
    log,
    rules: [
      options.watch ?? [],
      iamPolicySimulatorEmulation(world, access),
      cloudFormationEmulation({ region, credentials: options.admin }),
      email,
      alarms,
      createAwsProxyMiddlewares(world),
    ].flat(),
    s3: {
      identities,
      access,
      faults,
      server,
      settings,
      writes: new ConditionalWrites(server),
      keyStates: new ObjectKeyStates(emulator, settings),
      copyBytes: options.profile.copyBytes,
    },
    control: (request, response) => handleControlRequest(controlParts, request, response),
  });
  await removeDefaultVpcs(emulator);
  await world.mirror.apply();
  return {
    metadata,
    route53: world.route53,
    faults,
    world,
    listen: (host, port) => proxy.listen(host, port),
    registerSourceImage: (name, folder) => world.images.registerSource(name, folder),
    onDomain: (listener) => void (register = listener),
    close: async () => {
      world.instances.close();
      await proxy.close();
      server.close();
      await emulator.close();
      await log.close();
    },
  };
}

function createWorld(
  options: AwsProxyOptions,
  emulator: Emulator,
  identities: Identities,
  read: SimulatedAccount['read'],
): SimulatedAccount {
  const { region, accountId, addresses, network, machines, startBalancer } = options;
  const { profile } = options;
  const { delays } = profile;
  const images = new ImageStore(join(options.home, 'images'));
  const natGateways = new NatGateways();
  const mirror = new NetworkMirror(
    emulator,
    network,
    (id) => natGateways.stateOf(id),
    (): Instances['all'] => instances.all,
  );
  const ec2Lock = pLimit(1);
  const { haltSeconds } = delays;
  const instances: Instances = new Instances({ emulator, machines, images, mirror, ec2Lock, haltSeconds });
  const route53 = new Route53(addresses, delays.changeMs, async (id) =>
    xmlItems(await emulator.ec2('DescribeVpcs'), 'vpcSet').some((vpc) => xmlText(vpc, 'vpcId') === id),
  );
  return {
    profile,
    delays,
    quotas: { ...profile.quotas },
    plan: { type: 'PAID' },
    capacity: { exhausted: [] },
    region,
    accountId,
    addresses,
    emulator,
    identities,
    images,
    instances,
    network,
    machines,
    mirror,
    route53,
    ec2Lock,
    natGateways,
    startBalancer,
    read,
  };
}

async function setLink(world: SimulatedAccount, instanceId: string, up: boolean): Promise<void> {
  const record = requireInstance(world, instanceId);
  if (!record.isHollow) await world.network.setLink(record.interfaceId, up);
  record.isCutOff = !up;
}

/** Deletes the emulator's default VPCs, so that a sandbox account starts with no resources. */
async function removeDefaultVpcs(emulator: Emulator): Promise<void> {
  for (const vpc of xmlItems(await emulator.ec2('DescribeVpcs'), 'vpcSet')) {
    const VpcId = xmlText(vpc, 'vpcId') ?? '';
    const inVpc = { 'Filter.1.Name': 'vpc-id', 'Filter.1.Value.1': VpcId };
    for (const subnet of xmlItems(await emulator.ec2('DescribeSubnets', inVpc), 'subnetSet')) {
      await emulator.ec2('DeleteSubnet', { SubnetId: xmlText(subnet, 'subnetId') ?? '' });
    }
    await emulator.ec2('DeleteVpc', { VpcId });
  }
}
