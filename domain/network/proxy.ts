/** Which HTTP proxy a request goes through. Every outbound HTTP client asks here; docs/start/install.md#http-proxies describes the rules. */
import ipaddr from 'ipaddr.js';
import { InvalidInput } from '../errors.ts';

export type EnvironmentVariables = Readonly<Record<string, string | undefined>>;

/**
 * Destinations that always bypass the HTTP proxy. Through a proxy, loopback and instance metadata addresses would refer
 * to the proxy's own machine, and a zone's internal DNS names would not resolve.
 */
const NEVER_PROXIED = [
  'localhost',
  '127.0.0.0/8',
  '0.0.0.0',
  '::1',
  '::',
  '169.254.0.0/16',
  'fe80::/10',
  'fd00:ec2::/32',
  'zone.local',
  'cluster.local',
];

/** Reads a proxy environment variable. The lower-case name takes precedence, and an empty value counts as unset. */
function variable(
  env: EnvironmentVariables,
  name: string,
): { readonly name: string; readonly value: string } | undefined {
  return [name, name.toUpperCase()]
    .map((spelling) => ({ name: spelling, value: env[spelling]?.trim() ?? '' }))
    .find(({ value }) => value !== '');
}

export const hasProxy = (env: EnvironmentVariables): boolean =>
  (variable(env, 'https_proxy') ?? variable(env, 'http_proxy')) !== undefined;

/**
 * The URL of the proxy for a request, or `undefined` for a direct connection.
 *
 * @throws {InvalidInput} if the variable that applies is not the URL of an HTTP proxy
 */
export function proxyFor(target: string | URL, env: EnvironmentVariables): string | undefined {
  const url = new URL(target);
  const isSecure = url.protocol === 'https:' || url.protocol === 'wss:';
  const proxy = variable(env, isSecure ? 'https_proxy' : 'http_proxy');
  if (proxy === undefined) return undefined;
  const host = bareHost(url.hostname);
  const port = Number(url.port || (isSecure ? 443 : 80));
  const exceptions = variable(env, 'no_proxy')?.value.split(/[\s,]+/) ?? [];
  if ([...NEVER_PROXIED, ...exceptions].some((entry) => matches(entry, host, port))) return undefined;
  const text = proxy.value.includes('://') ? proxy.value : `http://${proxy.value}`;
  if (/^https?:/i.test(text) && URL.canParse(text)) return new URL(text).href;
  // Mask the credentials in the error, because the proxy URL might contain a password.
  const value = proxy.value.replace(/^(\w+:\/\/)?.*@/s, '$1***@');
  const expected = 'the URL of an HTTP proxy, such as http://proxy.example.com:3128';
  throw new InvalidInput('environment', [{ path: proxy.name, value, expected }]);
}

const bareHost = (host: string): string => host.toLowerCase().replaceAll(/^\[|\]$|\.$/g, '');

/** True if a host and port match a `no_proxy` entry: `*`, a CIDR block, or a domain or IP with an optional port. */
function matches(entry: string, host: string, port: number): boolean {
  if (entry === '*') return true;
  const address = ipaddr.isValid(host) ? ipaddr.process(host) : undefined;
  if (ipaddr.isValidCIDR(entry)) {
    const block = ipaddr.parseCIDR(entry);
    return address?.kind() === block[0].kind() && address.match(block);
  }
  const [, withoutPort = entry, onlyPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(entry) ?? [];
  if (onlyPort !== undefined && Number(onlyPort) !== port) return false;
  const name = bareHost(withoutPort).replace(/^\*?\./, '');
  if (address !== undefined) return ipaddr.isValid(name) && String(ipaddr.process(name)) === String(address);
  return name !== '' && (host === name || host.endsWith(`.${name}`));
}
