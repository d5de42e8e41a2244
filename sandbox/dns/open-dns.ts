/** Starts the sandbox's DNS: a root server, the hosted zones' name servers, and a resolver for machines. */
import { join } from 'node:path';
import type { Route53 } from '../aws/route53/service.ts';
import { NameServers } from './name-servers.ts';
import { startResolver } from './resolver.ts';
import { RESOLVER_SERVICE_ADDRESS } from '../network/model.ts';

export interface Dns {
  /** Delegates a domain from the root to the hosted zone of that name. */
  register(domain: string): void;
  close(): Promise<void>;
}

export async function openDns(options: {
  readonly home: string;
  /** Path of the network namespace that simulates the internet. */
  readonly namespace: string;
  readonly coredns: string;
  readonly unbound: string;
  /** The address at which the host queries the resolver. */
  readonly resolver: string;
  readonly resolverSettings?: readonly string[] | undefined;
  readonly route53: Route53;
  /** Domains that the root name server delegates from startup. */
  readonly domains: readonly string[];
}): Promise<Dns> {
  const folder = join(options.home, 'dns');
  const { namespace, coredns, route53, domains } = options;
  const servers = new NameServers({ folder: join(folder, 'zones'), namespace, coredns, route53, domains });
  await servers.start();
  const resolver = await startResolver({
    folder: join(folder, 'resolver'),
    namespace,
    unbound: options.unbound,
    addresses: [RESOLVER_SERVICE_ADDRESS, options.resolver],
    route53,
    settings: options.resolverSettings,
  }).catch(async (error: unknown) => {
    await servers.close();
    throw error;
  });
  return {
    register: (domain) => servers.register(domain),
    close: async () => {
      await resolver.close();
      await servers.close();
    },
  };
}
