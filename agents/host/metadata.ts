import type { MachineConfig } from '../../domain/machine-config.ts';
import { EXTERNAL_HOST_PLACEHOLDERS } from '../../domain/hosts.ts';

/** Facts about this machine: from IMDSv2 on EC2, and from the machine config on other hosts. */
export interface MachineMetadata {
  readonly instanceId: string;
  readonly instanceType: string;
  readonly privateIp: string;
  /** Only on a director, and on a border that serves Ingresses. */
  readonly publicIp?: string | undefined;
  readonly availabilityZone: string;
  readonly region: string;
  /** All CIDR blocks of the VPC. */
  readonly vpcCidrs: readonly string[];
}

/** Timeout for a metadata request. It is long, because a booting machine can be slow to process the response. */
const TIMEOUT_MS = 30_000;

/** Returns the URL of the instance metadata service. The AWS SDK honours the same environment variable. */
const base = (): string => process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] ?? 'http://169.254.169.254';

/** Reads this machine's instance id, address and location. @throws {Error} if a metadata request fails */
export async function readMachineMetadata({
  host,
  region,
  ...config
}: Pick<MachineConfig, 'host' | 'region'> & Partial<Pick<MachineConfig, 'role'>>): Promise<MachineMetadata> {
  if (host === undefined)
    return {
      ...(await readInstanceFacts()),
      ...(('ingress' in config || config.role === 'director') && {
        publicIp: await readIfPresent('/latest/meta-data/public-ipv4'),
      }),
    };
  return {
    ...EXTERNAL_HOST_PLACEHOLDERS,
    instanceId: host.id,
    privateIp: host.address,
    region,
    vpcCidrs: host.vpcCidrs,
  };
}

/** Reads the instance's user data; undefined if it has none. @throws {Error} if a metadata request fails */
export const readUserData = (): Promise<string | undefined> => readIfPresent('/latest/user-data');

async function readIfPresent(path: string): Promise<string | undefined> {
  const token = await newToken();
  return requestMetadata('GET', path, token).catch((error: unknown) => {
    if ((error as Error).cause === 404) return undefined;
    throw error;
  });
}

/** Gets an IMDSv2 session token and returns it as a request header. */
async function newToken(): Promise<Record<string, string>> {
  const token = await requestMetadata('PUT', '/latest/api/token', {
    'x-aws-ec2-metadata-token-ttl-seconds': '300',
  });
  return { 'x-aws-ec2-metadata-token': token.trim() };
}

async function readInstanceFacts(): Promise<MachineMetadata> {
  const token = await newToken();
  const get = async (path: string) =>
    (await requestMetadata('GET', `/latest/meta-data/${path}`, token)).trim();
  const [instanceId, instanceType, privateIp, availabilityZone, region, blocks] = await Promise.all([
    get('instance-id'),
    get('instance-type'),
    get('local-ipv4'),
    get('placement/availability-zone'),
    get('placement/region'),
    get('mac').then((mac) => get(`network/interfaces/macs/${mac}/vpc-ipv4-cidr-blocks`)),
  ]);
  const vpcCidrs = blocks.split('\n');
  return { instanceId, instanceType, privateIp, availabilityZone, region, vpcCidrs };
}

async function requestMetadata(
  method: string,
  path: string,
  headers: Record<string, string>,
): Promise<string> {
  const url = new URL(path, base());
  // No keep-alive: the service may close a connection just as a slow machine reuses it.
  const allHeaders = { ...headers, connection: 'close' };
  const response = await fetch(url, { method, headers: allHeaders, signal: AbortSignal.timeout(TIMEOUT_MS) });
  const { ok, status } = response;
  if (!ok) throw new Error(`Cannot read instance metadata "${path}": status ${status}`, { cause: status });
  return response.text();
}
