import type { MachineConfig } from '../../domain/machine-config.ts';
import { OUTSIDE } from '../../domain/hosts.ts';

/** What a machine asks EC2 about itself, over IMDSv2; a host is told. */
export interface NodeFacts {
  readonly instanceId: string;
  readonly instanceType: string;
  readonly privateIp: string;
  readonly availabilityZone: string;
  readonly region: string;
  /** All blocks of the VPC. */
  readonly vpcCidrs: readonly string[];
}

/** It answers at once; a machine that is just booting may be late to hear it. */
const TIMEOUT_MS = 30_000;

/** `AWS_EC2_METADATA_SERVICE_ENDPOINT` is the SDK's own variable. */
const base = (): string => process.env['AWS_EC2_METADATA_SERVICE_ENDPOINT'] ?? 'http://169.254.169.254';

/** @throws {Error} when the service does not answer as EC2's does */
export async function readNodeFacts({
  host,
  region,
}: Pick<MachineConfig, 'host' | 'region'>): Promise<NodeFacts> {
  if (host === undefined) return askMetadata();
  return { ...OUTSIDE, instanceId: host.id, privateIp: host.address, region, vpcCidrs: host.vpcCidrs };
}

/** Undefined where the instance was launched without. @throws {Error} when the service does not answer as EC2's does */
export async function readUserData(): Promise<string | undefined> {
  const token = await newToken();
  return ask('GET', '/latest/user-data', token).catch((error: unknown) => {
    if ((error as Error).cause === 404) return undefined;
    throw error;
  });
}

/** As the header that carries it. */
async function newToken(): Promise<Record<string, string>> {
  const token = await ask('PUT', '/latest/api/token', { 'x-aws-ec2-metadata-token-ttl-seconds': '300' });
  return { 'x-aws-ec2-metadata-token': token.trim() };
}

async function askMetadata(): Promise<NodeFacts> {
  const token = await newToken();
  const get = async (path: string) => (await ask('GET', `/latest/meta-data/${path}`, token)).trim();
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

async function ask(method: string, path: string, headers: Record<string, string>): Promise<string> {
  const url = new URL(path, base());
  // The service may end a connection that a slow machine is about to use once more.
  const asked = { ...headers, connection: 'close' };
  const response = await fetch(url, { method, headers: asked, signal: AbortSignal.timeout(TIMEOUT_MS) });
  const { ok, status } = response;
  if (!ok) throw new Error(`Cannot read instance metadata "${path}": status ${status}`, { cause: status });
  return response.text();
}
