/** Addresses written as `host:port`, or `[host]:port` for IPv6. */

export interface HostAndPort {
  readonly host: string;
  readonly port: number;
}

/** Splits an address that has already been validated. The port is `NaN` if there is none. */
export function splitHostPort(address: string): HostAndPort {
  const [, host = address, port] = /^(.*):(\d+)$/.exec(address) ?? [];
  return { host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) };
}

/** Returns `undefined` unless the address has a host and a port from 0 to 65535. */
export function parseHostPort(address: string): HostAndPort | undefined {
  const { host, port } = splitHostPort(address);
  return /^[\w.:%-]+$/.test(host) && port <= 65_535 ? { host, port } : undefined;
}

/** The port is optional, as in an HTTP `Host` header. */
export const isLoopbackAddress = (address: string): boolean =>
  /^(127(\.\d+){1,3}|localhost|::1)$/i.test(splitHostPort(address).host);
