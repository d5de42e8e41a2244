/** Node 26 refuses an IP address as the server name of a TLS connection, and gRPC and undici always send the host as that. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';

/** Sent instead of an IP address. The certificate is still checked against the address. */
export const PLACEHOLDER_SERVER_NAME = 'ip-address.invalid';

/** Returns the address without brackets, or `undefined` if the host is a name. */
export function ipAddressOf(host: string): string | undefined {
  const bare = host.replace(/^\[(.*)\]$/, '$1');
  return isIP(bare) === 0 ? undefined : bare;
}

export const checkAgainst =
  (address: string): typeof checkServerIdentity =>
  (_name, certificate) =>
    checkServerIdentity(address, certificate);

/** The options that undici's proxy agents need for an `https://` proxy that is given by its IP address. */
export function proxyTlsOptions(proxy: string | undefined): {
  readonly proxyTls?: {
    readonly servername: string;
    readonly checkServerIdentity: typeof checkServerIdentity;
  };
} {
  const url = proxy !== undefined && URL.canParse(proxy) ? new URL(proxy) : undefined;
  const address = url?.protocol === 'https:' ? ipAddressOf(url.hostname) : undefined;
  if (address === undefined) return {};
  return { proxyTls: { servername: PLACEHOLDER_SERVER_NAME, checkServerIdentity: checkAgainst(address) } };
}
