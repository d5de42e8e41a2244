import type { ConnectionOptions, TLSConfig } from '@temporalio/client';
import { ipAddressOf, PLACEHOLDER_SERVER_NAME } from '../../connections/tls-server-name.ts';

/** Lets the SDK's own client connect with TLS to an IP address, which Node refuses as a server name. */
export function byAddress(
  options: Omit<ConnectionOptions, 'tls'> & { address: string; tls: TLSConfig },
): ConnectionOptions {
  const address = ipAddressOf(options.address.replace(/:\d+$/, ''));
  if (address === undefined) return options;
  return {
    ...options,
    tls: { ...options.tls, verificationServerNames: [address] },
    channelArgs: { ...options.channelArgs, 'grpc.ssl_target_name_override': PLACEHOLDER_SERVER_NAME },
  };
}
