/** Checks from this computer whether borders can reach the zone proxy, and decides whether an instance must try it. */
import { isIPv4, isIPv6 } from 'node:net';
import type { AwsClients } from '../../connections/aws.ts';
import { borderTemporalEndpoint, type ZonewrightContext } from '../../connections/contexts.ts';
import { printWarning } from '../../connections/warnings.ts';
import { DnsLookup } from '../../connections/dns-lookup.ts';
import { listObjects, readDocument } from '../../connections/zone-store.ts';
import { HOUR } from '../../domain/durations.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { bootTestResultSchema } from '../../domain/image/bake.ts';
import { splitHostPort } from '../../domain/network/host-port.ts';
import {
  firewallRuleFor,
  HOW_TO_SKIP_REACHABILITY,
  isPublicIpv4,
} from '../../domain/network/proxy-reachability.ts';
import { probePrefix } from '../../domain/plans/zone/proxy-probe.ts';
import type { ProxyEndpoint } from '../../domain/zone/layout/facts.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { certificateDaysLeft, PLANNING_TIMEOUT_MS } from './temporal-identity.ts';

const DNS_TIMEOUT_MS = 5_000;

export interface ReachabilityProblem {
  readonly issue: InputIssue;
  /** False if the cause may lie in this computer's network, so that an instance in AWS might still connect. */
  readonly isConclusive: boolean;
}

export const checksReachability = ({ zoneProxy }: ZonewrightContext): boolean =>
  zoneProxy !== undefined && zoneProxy.checkReachability !== false;

/** The active zones whose borders were given the context's address and CA, and so have connected with them. */
export function zonesBehindProxy(context: ZonewrightContext, manifests: readonly ZoneManifest[]): string[] {
  const { address, authority } = borderTemporalEndpoint(context);
  return manifests
    .filter(({ state }) => state === 'active')
    .filter(({ facts }) => facts?.temporal.address === address && facts.temporal.authority === authority)
    .map(({ zone }) => zone);
}

/**
 * Checks the proxy's address for a new zone, and returns whether an instance in AWS must still try it. An address that
 * an active zone uses gets at most a warning, so that the check never blocks a recovery.
 *
 * @throws {InvalidInput} if no border could reach the address
 */
export async function checkProxyForNewZone(
  context: ZonewrightContext,
  manifests: readonly ZoneManifest[],
): Promise<{ readonly isProxyUntried: boolean }> {
  if (!checksReachability(context)) return { isProxyUntried: false };
  const isProxyUntried = zonesBehindProxy(context, manifests).length === 0;
  const problem = await findReachabilityProblem(context, PLANNING_TIMEOUT_MS);
  if (problem === undefined) return { isProxyUntried };
  const { issue, isConclusive } = problem;
  if (isConclusive && isProxyUntried && requiresPublicProxy(context))
    throw new InvalidInput(`context "${context.name}"`, [issue]);
  warnOfUnreachableProxy(issue);
  // An instance outside the zone cannot reach a private proxy.
  return { isProxyUntried: isProxyUntried && !isConclusive };
}

/** True if an unreachable proxy is an error. Without any of these settings, only borders may be meant to reach it. */
export const requiresPublicProxy = ({ zoneProxy, temporal }: ZonewrightContext): boolean =>
  zoneProxy?.checkReachability !== undefined ||
  zoneProxy?.users !== undefined ||
  Boolean(temporal.awsIdentity);

export const warnOfUnreachableProxy = ({ path, value, expected }: InputIssue): void =>
  printWarning(`warning: ${path}: ${JSON.stringify(value)} — expected ${expected}`);

/** True if the latest probe has connected within the last hour, such as the probe before the zone's bake. */
export async function wasProxyJustReached(
  aws: Pick<AwsClients, 's3'>,
  bucket: string,
  proxy: ProxyEndpoint,
): Promise<boolean> {
  const [latest] = (await listObjects(aws, bucket, probePrefix(proxy)))
    .filter(({ key }) => key.endsWith('/result.json'))
    .toSorted((a, b) => b.modifiedAt.getTime() - a.modifiedAt.getTime());
  if (latest === undefined || Date.now() - latest.modifiedAt.getTime() > HOUR) return false;
  const result = await readDocument(aws, { bucket, key: latest.key }, bootTestResultSchema, 'result');
  return result?.checks?.every(({ ok }) => ok) ?? false;
}

/** Resolves `zoneProxy.address` and connects to it. The proxy's local listener plays no part. */
export async function findReachabilityProblem(
  context: ZonewrightContext,
  timeoutMs: number,
): Promise<ReachabilityProblem | undefined> {
  const { address, authority } = borderTemporalEndpoint(context);
  const { host, port } = splitHostPort(address);
  const issueOf = (expected: string): InputIssue => ({
    path: 'zoneProxy.address',
    value: address,
    expected: `${expected}. ${HOW_TO_SKIP_REACHABILITY}`,
  });
  try {
    const resolved = await ipv4AddressesOf(context, host);
    const places = resolved.filter(isPublicIpv4).map((ip) => `${ip}:${port}`);
    if (places.length === 0) return { issue: issueOf(whyUnusable(host, resolved)), isConclusive: true };
    await Promise.any(places.map((place) => certificateDaysLeft(place, host, authority, timeoutMs)));
    return undefined;
  } catch (error) {
    const { message } = (error instanceof AggregateError ? error.errors[0] : error) as Error;
    const expected = `the zone proxy at this address, but this computer cannot connect to it (${message}): its firewall must ${firewallRuleFor(address)}`;
    return { issue: issueOf(expected), isConclusive: false };
  }
}

const whyUnusable = (host: string, resolved: readonly string[]): string =>
  resolved.length === 0
    ? `a public IPv4 address, or a name that resolves to one: "${host}" has no A record`
    : `a public address: a border has no route to ${resolved.join(', ')}, because "network.routes" applies only to a zone's private subnets`;

/** Asks DNS itself, because a border does not have this computer's hosts file or search domains. */
async function ipv4AddressesOf({ dns }: ZonewrightContext, host: string): Promise<string[]> {
  if (isIPv4(host)) return [host];
  if (isIPv6(host)) return [];
  if (host === 'localhost') return ['127.0.0.1'];
  // Inside an instance's own VPC, its public name resolves to its private address.
  const [, dashed] = /^ec2-(\d+-\d+-\d+-\d+)\..+\.amazonaws\.com(\.cn)?$/.exec(host) ?? [];
  if (dashed !== undefined) return [dashed.replaceAll('-', '.')];
  return new DnsLookup(dns).resolve(host.replace(/\.$/, ''), 'A', AbortSignal.timeout(DNS_TIMEOUT_MS));
}
