import type { Etcd3 } from 'etcd3';
import { readFileSync } from 'node:fs';
import { connect } from 'node:tls';
import type { NamedMachine } from '../../domain/discovery/names.ts';
import type { DiscoveryAccess } from './client.ts';

const TIMEOUT_MS = 2_000;

/** The zone's directors: members of its discovery etcd, each known by the certificate that the zone signed for it. */
export class Directors {
  readonly #access: DiscoveryAccess;
  /** By the id of the member: a machine that takes a slot is another. */
  #known: ReadonlyMap<string, NamedMachine> = new Map();
  #isLooking = false;

  constructor(access: DiscoveryAccess) {
    this.#access = access;
  }

  /** As last seen; has them looked at anew, for which nobody waits: one may be silent. */
  list(client: Etcd3): readonly NamedMachine[] {
    if (!this.#isLooking) {
      this.#isLooking = true;
      void this.#look(client)
        .catch(() => {})
        .finally(() => (this.#isLooking = false));
    }
    return [...this.#known.values()];
  }

  async #look(client: Etcd3): Promise<void> {
    const { members } = await client.cluster.memberList({});
    const found = await Promise.all(
      members.map(async ({ ID, name, clientURLs: [url] }) => {
        // A member that never ran has no address yet.
        if (url === undefined) return undefined;
        const one = this.#known.get(ID) ?? (await this.#ask(name, url).catch(() => undefined));
        return one && ([ID, one] as const);
      }),
    );
    this.#known = new Map(found.filter((one) => one !== undefined));
  }

  #ask(name: string, url: string): Promise<NamedMachine> {
    const { hostname: host, port } = new URL(url);
    const { caFile, certFile, keyFile } = this.#access;
    const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => readFileSync(file));
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port: Number(port), ca, cert, key, timeout: TIMEOUT_MS }, () => {
        const [, instanceId] =
          /\bDNS:(i-[0-9a-f]+)\./.exec(socket.getPeerCertificate().subjectaltname ?? '') ?? [];
        socket.destroy();
        if (instanceId === undefined) reject(new Error(`the certificate of ${name} names no instance`));
        else resolve({ name, instanceId, privateIp: host });
      });
      socket.on('error', reject);
      socket.on('timeout', () => socket.destroy(new Error(`${name} does not answer`)));
    });
  }
}
