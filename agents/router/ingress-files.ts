/** Keeps the files that HAProxy needs for Ingresses: the lookup files, and the certificates from Secrets. */
import { hash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Etcd3 } from 'etcd3';
import type { RouterHttps } from '../../domain/discovery/haproxy-http.ts';
import {
  asFile,
  renderIngressLookups,
  type IngressLookups,
  type RouterIngress,
} from '../../domain/discovery/haproxy-ingress.ts';
import type { RouterSettings } from '../../domain/discovery/haproxy.ts';
import { ingressCertificates } from '../../domain/discovery/ingress-table.ts';
import { INGRESS_CERTIFICATES_PREFIX } from '../../domain/discovery/keys.ts';
import { IngressTableReader, type StoredIngressTable } from '../discovery/ingress-reader.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';

export interface IngressOptions {
  readonly folder: string;
  /** The HTTPS port in a zone without `https`. Default: 443. */
  readonly httpsPort?: number;
}

export class IngressFiles {
  readonly #options: IngressOptions;
  readonly #reader = new IngressTableReader();
  /** It outlasts a restore, which empties the discovery etcd. */
  #table: StoredIngressTable | undefined;
  #routing: RouterIngress | undefined;
  /** The certificate files, by host. */
  #certificates = new Map<string, string>();
  /** The certificate files that HAProxy has refused. */
  readonly #refused = new Set<string>();
  #list: string | undefined;
  #certifiedHosts: string | undefined;
  #hasChanged = false;
  /** The revision of the table in the current etcd, if that has one. */
  revision: number | undefined;

  constructor(options: IngressOptions) {
    this.#options = options;
    mkdirSync(options.folder, { recursive: true, mode: 0o750 });
  }

  async update(client: Etcd3): Promise<void> {
    const table = await this.#reader.read(client);
    this.revision = table?.revision;
    if (table === undefined || table === this.#table) return;
    const certificates = new Map<string, string>();
    for (const [host, digest] of ingressCertificates(table)) {
      const path = join(this.#options.folder, `${digest}.pem`);
      const pem = existsSync(path) ? null : await client.get(INGRESS_CERTIFICATES_PREFIX + digest).string();
      if (pem !== null) writeAtomically(path, pem, { mode: 0o640 });
      // A certificate that is gone has just been renewed, and the next table names the new certificate.
      const file = existsSync(path) ? path : this.#certificates.get(host);
      if (file !== undefined) certificates.set(host, file);
    }
    const { texts, hosts } = renderIngressLookups(table);
    const files = Object.fromEntries(
      Object.entries(texts).map(([name, text]) => [name, this.#save(name, text)]),
    ) as IngressLookups;
    this.#routing = hosts.size === 0 ? undefined : { files, hosts, backends: table.backends };
    this.#table = table;
    this.#certificates = certificates;
    this.#hasChanged = true;
  }

  /** True if a configuration serves Ingresses that this process does not know yet. */
  isBehind(config: string | undefined): boolean {
    return this.#table === undefined && config?.includes(this.#options.folder) === true;
  }

  /** Adds the routes and certificates of Ingresses to the zone's own HTTPS settings. */
  settings(zone: RouterHttps | undefined): Pick<RouterSettings, 'https' | 'ingress'> {
    // The zone's wildcard certificate also serves its services, so no Secret replaces it.
    const own = new Map(
      [...this.#certificates].filter(
        ([host, file]) => !this.#refused.has(file) && !(host.startsWith('*') && zone?.hosts.includes(host)),
      ),
    );
    const certified = [...(zone?.hosts ?? []), ...own.keys()];
    this.#certifiedHosts =
      this.#routing && certified.length > 0 ? this.#save('certified', asFile(certified)) : undefined;
    const ingress = this.#routing && { ...this.#routing, certifiedHosts: this.#certifiedHosts };
    if (own.size === 0) return { https: zone, ingress };
    const zoneLines = zone?.hosts.length ? readFileSync(zone.list, 'utf8').split('\n').filter(Boolean) : [];
    const lines = [
      ...zoneLines.filter((line) => !own.has(line.split(' ')[1] ?? '')),
      ...[...own].map(([host, file]) => `${file} ${host} ${host}.`),
    ];
    this.#list = this.#save('certificates', `${lines.join('\n')}\n`);
    const https = zone ?? { port: this.#options.httpsPort ?? 443, hosts: [], digest: '', hstsSeconds: 0 };
    return { https: { ...https, list: this.#list, hasIngressCertificates: true }, ingress };
  }

  /** Leaves out the certificates that HAProxy's error names. Returns whether there were any. */
  dropRefusedCertificates(error: string): boolean {
    const named = [...this.#certificates.values()].filter(
      (file) => !this.#refused.has(file) && error.includes(file),
    );
    for (const file of named) this.#refused.add(file);
    return named.length > 0;
  }

  /** Call this only after HAProxy has loaded the latest settings, because it needs the earlier files to restart. */
  removeUnused(): void {
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    const { folder } = this.#options;
    const used = new Set([
      this.#list,
      this.#certifiedHosts,
      ...Object.values(this.#routing?.files ?? {}),
      ...this.#certificates.values(),
    ]);
    for (const name of readdirSync(folder)) if (!used.has(join(folder, name))) rmSync(join(folder, name));
  }

  #save(name: string, text: string): string {
    const path = join(this.#options.folder, `${name}-${hash('sha256', text).slice(0, 24)}`);
    if (!existsSync(path)) writeAtomically(path, text, { mode: 0o640 });
    return path;
  }
}
