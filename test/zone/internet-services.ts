/** Runs an ACME CA (Pebble) and an OpenID provider in the sandbox's simulated internet. */
import { Resolver } from 'node:dns/promises';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSelfSignedCa } from '../../activities/pki/authority.ts';
import { authorityProfile } from '../../domain/pki/authorities.ts';
import { NetnsServerProcess } from '../../sandbox/dns/child.ts';
import { RESOLVER_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { internetNamespaceName, namespacePath } from '../../sandbox/network/names.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import type { ProviderOptions } from '../activities/openid-provider.ts';
import { createServerKeyPair } from '../agents/acme-fixture.ts';
import { machineConfig, makeRoot } from '../agents/machine-fixture.ts';
import { sandbox } from '../system/cli.ts';

const PORTS = { acme: 14_000, management: 15_000, provider: 14_443 };

export class InternetServices {
  /** PEM certificate of the CA that signed both servers' TLS certificates. */
  readonly authority: string;
  readonly directory: string;
  readonly issuer: string;
  /** URL of the root certificate under which Pebble issues certificates. */
  readonly roots: string;
  readonly #servers: readonly NetnsServerProcess[];
  readonly #remove: () => void;
  readonly #resolver = new Resolver();

  private constructor(
    address: string,
    authority: string,
    servers: readonly NetnsServerProcess[],
    remove: () => void,
    resolver: string,
  ) {
    this.#remove = remove;
    this.authority = authority;
    this.directory = `https://${address}:${PORTS.acme}/dir`;
    this.roots = `https://${address}:${PORTS.management}/roots/0`;
    this.issuer = `https://${address}:${PORTS.provider}`;
    this.#servers = servers;
    this.#resolver.setServers([resolver]);
  }

  /** @param folder directory for the servers' configuration files */
  static async start(folder: string, options: ProviderOptions, state = sandbox()): Promise<InternetServices> {
    const { index, nameServerCidr, resolver } = state.addresses;
    const namespace = namespacePath(internetNamespaceName(index));
    // Every address of this block is local in that namespace, and reachable from the machines and the host.
    const host = nameServerCidr.replace(/\d+\/24$/, '77');
    const authority = await createSelfSignedCa(authorityProfile('services', 'outside.test'), 10);
    const own = makeRoot(machineConfig('border'));
    const { key, cert, path } = await createServerKeyPair(own.files, authority, ['outside'], [host]);
    const file = (name: string, contents: object) => {
      writeFileSync(join(folder, name), JSON.stringify(contents));
      return join(folder, name);
    };
    const pebble = {
      listenAddress: `${host}:${PORTS.acme}`,
      managementListenAddress: `${host}:${PORTS.management}`,
      certificate: `${path}.crt`,
      privateKey: `${path}.key`,
      httpPort: 80,
      tlsPort: 443,
    };
    const provider = { ...options, host, port: PORTS.provider, tls: { key, cert } };
    const names = `${RESOLVER_SERVICE_ADDRESS}:53`;
    const servers = [
      new NetnsServerProcess({
        name: 'pebble',
        command: 'env',
        namespace,
        ready: /Listening on/,
        args: [
          'PEBBLE_VA_NOSLEEP=1',
          await obtainToolByName('pebble'),
          '-config',
          file('pebble.json', { pebble }),
          '-dnsserver',
          names,
        ],
      }),
      new NetnsServerProcess({
        name: 'provider',
        command: process.execPath,
        namespace,
        ready: /^serves /m,
        args: [join(import.meta.dirname, 'openid-provider.ts'), file('provider.json', provider)],
      }),
    ];
    const outside = new InternetServices(host, authority.certificatePem, servers, own.remove, resolver);
    await Promise.all(servers.map((server) => server.start())).catch(async (error: unknown) => {
      await outside.stop();
      throw error;
    });
    return outside;
  }

  /** Makes the provider sign in a user of another email domain from now on. */
  switchToForeignUser(): void {
    this.#servers[1]?.signal('SIGUSR2');
  }

  /** Resolves a name through public DNS. */
  async find(name: string): Promise<string> {
    const [address] = await this.#resolver.resolve4(name);
    if (address === undefined) throw new Error(`"${name}" has no address`);
    return address;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.close()));
    this.#remove();
  }
}
