/** Runs one CoreDNS in the sandbox's internet namespace as the name server for the root and all hosted zones. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Route53 } from '../aws/route53/service.ts';
import { normalizeDnsName } from '../aws/route53/records.ts';
import { NetnsServerProcess } from './child.ts';
import { WeightedRouting } from './weights.ts';
import { renderNameServerFiles } from './zone-file.ts';

/** Changes within this window are batched into one reload. */
const RELOAD_DELAY_MS = 50;

export class NameServers {
  readonly #route53: Route53;
  readonly #folder: string;
  readonly #server: NetnsServerProcess;
  readonly #domains: string[];
  #reloadTimer: NodeJS.Timeout | undefined;
  readonly #weights: WeightedRouting;

  constructor(options: {
    readonly folder: string;
    readonly namespace: string;
    readonly coredns: string;
    readonly route53: Route53;
    readonly domains: readonly string[];
  }) {
    this.#route53 = options.route53;
    this.#folder = options.folder;
    this.#domains = options.domains.map(normalizeDnsName);
    this.#weights = new WeightedRouting(options.route53.store, () => this.#scheduleReload());
    this.#server = new NetnsServerProcess({
      name: 'CoreDNS',
      command: options.coredns,
      args: ['-conf', join(options.folder, 'Corefile')],
      namespace: options.namespace,
      ready: /CoreDNS-\d/,
    });
  }

  async start(): Promise<void> {
    mkdirSync(this.#folder, { recursive: true });
    this.#write();
    await this.#server.start();
    this.#route53.onChange(() => this.#scheduleReload());
  }

  /** Acts as the registrar: the root name server delegates the domain to its hosted zone once that exists. */
  register(domain: string): void {
    const name = normalizeDnsName(domain);
    if (!this.#domains.includes(name)) this.#domains.push(name);
    this.#scheduleReload();
  }

  async close(): Promise<void> {
    this.#weights.close();
    clearTimeout(this.#reloadTimer);
    await this.#server.close();
  }

  #scheduleReload(): void {
    this.#reloadTimer ??= setTimeout(() => {
      this.#reloadTimer = undefined;
      this.#write();
      // Makes CoreDNS reload its files without interrupting service.
      this.#server.signal('SIGUSR1');
    }, RELOAD_DELAY_MS);
  }

  #write(): void {
    const { store } = this.#route53;
    const files = renderNameServerFiles(
      {
        zones: store.served(),
        sets: [...store.sets.values()],
        domains: this.#domains,
        choose: this.#weights.choose,
      },
      this.#folder,
    );
    for (const [name, text] of files) writeFileSync(join(this.#folder, name), text);
    for (const name of readdirSync(this.#folder)) {
      if (name.endsWith('.zone') && !files.has(name)) rmSync(join(this.#folder, name));
    }
  }
}
