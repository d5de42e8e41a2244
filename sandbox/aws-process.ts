/** Runs a sandbox's AWS API proxy, network, machines, metadata service and DNS in this process. */
import { join } from 'node:path';
import { cacheRoot } from '../toolchain/cache-folder.ts';
import { obtainToolByName } from '../toolchain/index.ts';
import { openAwsProxy, type AwsProxyOptions } from './aws/proxy/open.ts';
import { speedUpProfile, SIMULATED_AWS_PROFILES } from './aws/proxy/profiles.ts';
import { startBalancer } from './balancer/start.ts';
import { openDns } from './dns/open-dns.ts';
import { openMachines } from './machines/machines.ts';
import { startMetadataService } from './machines/metadata/metadata.ts';
import type { Machines } from './machines/model.ts';
import { obtainSourceImage } from './machines/source-image.ts';
import {
  AWS_SERVICE_ADDRESS,
  TEMPORAL_SERVICE_ADDRESS,
  type Network,
  type ObservableNetwork,
} from './network/model.ts';
import { guardVpcRanges } from './network/host-guard.ts';
import { openNetwork } from './network/network.ts';
import {
  readSandboxProxySettings,
  readSandboxState,
  type SandboxProxySettings,
  type SandboxState,
} from './state.ts';
import { sourceImageFiles } from './machines/source-image-files.ts';

/** The parts that a test can replace. */
export interface SimulatedAwsParts {
  /** Returns the folder of the source image. */
  readonly sourceImage: () => Promise<string>;
  readonly resolverSettings?: readonly string[];
  readonly openMachines: typeof openMachines;
}

const USUAL_PARTS: SimulatedAwsParts = {
  sourceImage: async () =>
    obtainSourceImage({
      baseRootTar: await obtainToolByName('base-root'),
      cache: cacheRoot(),
      files: sourceImageFiles({
        awsEndpoint: `http://${AWS_SERVICE_ADDRESS}`,
        temporal: `${TEMPORAL_SERVICE_ADDRESS}:7233`,
      }),
    }),
  openMachines,
};

const closers: Array<() => Promise<void>> = [];
/** Closes the opened components in reverse order, continuing after errors. */
const close = async (): Promise<void> => {
  for (const each of closers.splice(0).reverse())
    await each().catch((error: unknown) => console.error(error));
};
export async function runSimulatedAws(home: string, parts: SimulatedAwsParts = USUAL_PARTS): Promise<void> {
  let ending: Promise<void> | undefined;
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.on(signal, () => {
      ending ??= close().then(() => process.exit(0));
    });
  }

  try {
    await open(home, parts);
  } catch (error) {
    console.error(error);
    await close();
    process.exit(1);
  }
}

async function open(folder: string, parts: SimulatedAwsParts): Promise<void> {
  const state = readSandboxState(folder);
  if (state === undefined)
    throw new Error(`Cannot start the AWS API proxy: "${join(folder, 'sandbox.json')}" is missing`);
  const settings = readSandboxProxySettings(folder);
  const network = await openSandboxNetwork(state);
  const machines = await parts.openMachines({ home: folder, network });
  closers.push(() => machines.destroy());
  const proxy = await openAwsProxy(proxyOptions(folder, state, settings, network, machines));
  closers.push(() => proxy.close());
  const metadata = await startMetadataService({ network, source: proxy.metadata });
  closers.push(() => metadata.close());
  const dns = await openDns({
    home: folder,
    namespace: network.internetNamespace(),
    route53: proxy.route53,
    coredns: await obtainToolByName('coredns'),
    unbound: await obtainToolByName('unbound'),
    domains: [state.environmentDomain],
    resolver: state.addresses.resolver,
    resolverSettings: parts.resolverSettings,
  });
  closers.push(() => dns.close());
  proxy.onDomain(async (domain) => dns.register(domain));
  const image = await parts.sourceImage();
  // The second name follows Debian's AMI naming, so a context without `sourceImage` finds the image.
  for (const name of [state.sourceImageName, 'debian-12-amd64-20260101-0001'])
    proxy.registerSourceImage(name, image);
  // Listen last, so that everything is ready once the health check succeeds.
  for (const { host, port } of settings.listen) await proxy.listen(host, port);
}

/** Creates the sandbox's network. Machines' connections to Temporal are forwarded to the zone proxy. */
async function openSandboxNetwork(state: SandboxState): Promise<ObservableNetwork> {
  const { addresses } = state;
  const endpoint = new URL(state.awsEndpoint);
  const [host = '', port = ''] = state.zoneProxy.split(':');
  const temporal = { host, port: Number(port) };
  const awsEndpoint = { host: endpoint.hostname, port: Number(endpoint.port) };
  const network = await openNetwork({ addresses, awsEndpoint, temporal });
  closers.push(() => network.destroy());
  await guardVpcRanges(addresses.index, network);
  return network;
}

function proxyOptions(
  folder: string,
  { region, accountId, addresses, accessKeyId, secretAccessKey }: SandboxState,
  { aws, speed, motoUrl, s3Url, s3RootAccessKey, s3RootSecretKey }: SandboxProxySettings,
  network: Network,
  machines: Machines,
): AwsProxyOptions {
  return {
    home: folder,
    region,
    accountId,
    addresses,
    network,
    machines,
    startBalancer,
    motoUrl,
    admin: { accessKeyId, secretAccessKey },
    s3: { url: s3Url, accessKeyId: s3RootAccessKey, secretAccessKey: s3RootSecretKey },
    profile: speedUpProfile(SIMULATED_AWS_PROFILES[aws], speed),
  };
}
