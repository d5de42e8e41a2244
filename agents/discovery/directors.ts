import type { Etcd3 } from 'etcd3';
import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import type { NamedMachine } from '../../domain/discovery/names.ts';
import type { DiscoveryAccess } from './client.ts';

const TIMEOUT_MS = 2_000;

/** Finds the zone's directors: lists the discovery etcd's members and reads each instance id from its certificate. */
export class DirectorCache {
  readonly #access: DiscoveryAccess;
  /** The known directors, keyed by etcd member id. The id changes when a director is replaced. */
  #known: ReadonlyMap<string, NamedMachine> = new Map();
  #isRefreshing = false;

  constructor(access: DiscoveryAccess) {
    this.#access = access;
  }

  /** Returns the last known directors at once and refreshes them in the background, since one might not respond. */
  list(client: Etcd3): readonly NamedMachine[] {
    if (!this.#isRefreshing) {
      this.#isRefreshing = true;
      void this.#refresh(client)
        .catch(() => {})
        .finally(() => (this.#isRefreshing = false));
    }
    return [...this.#known.values()];
  }

  async #refresh(client: Etcd3): Promise<void> {
    const { members } = await client.cluster.memberList({});
    const found = await Promise.all(
      members.map(async ({ ID, name, clientURLs: [url] }) => {
        // A member that has never started has no client URL yet.
        if (url === undefined) return undefined;
        const one = this.#known.get(ID) ?? (await this.#identify(name, url).catch(() => undefined));
        return one && ([ID, one] as const);
      }),
    );
    this.#known = new Map(found.filter((one) => one !== undefined));
  }

  #identify(name: string, url: string): Promise<NamedMachine> {
    const { hostname: host, port } = new URL(url);
    const { caFile, certFile, keyFile } = this.#access;
    const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => readFileSync(file));
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port: Number(port), ca, cert, key, timeout: TIMEOUT_MS }, () => {
        const [, instanceId] =
          /\bDNS:(i-[0-9a-f]+)\./.exec(socket.getPeerCertificate().subjectaltname ?? '') ?? [];
        socket.destroy();
        if (instanceId === undefined)
          reject(new Error(`the certificate of ${name} contains no EC2 instance id`));
        else resolve({ name, instanceId, privateIp: host });
      });
      socket.on('error', reject);
      socket.on('timeout', () => socket.destroy(new Error(`${name} did not respond`)));
    });
  }
}
