/** A zone that belongs to one test file, which may change it freely. It starts with one machine of each role. */
import assert from 'node:assert/strict';
import { Resolver } from 'node:dns';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { LookupFunction } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { loadContext } from '../../connections/contexts.ts';
import type { ClusterComponentHealth } from '../../domain/zone/state/health.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { readZoneWatchStatus } from '../../planning/zones/watch.ts';
import { connectTemporal } from '../../connections/temporal.ts';
import type { ZoneWatchStatus } from '../../domain/zone/automation/watch.ts';
import { startHttpLoadGenerator, type LoadGenerator, type LoadTestReport } from '../../sandbox/load/load.ts';
import { mergeLoadTestReports } from '../../sandbox/load/merge-reports.ts';
import { machinesOf, type Machine } from '../system/machines.ts';
import { good, root, run, until } from '../system/cli.ts';
import { sharedSandbox, ZONE_FILE } from './shared-zone.ts';

/** Resolves the name for each connection through the sandbox's caching resolver, as a real client would. */
export const lookup = (): LookupFunction => {
  const resolver = new Resolver();
  resolver.setServers([...(loadContext('sandbox').dns?.resolvers ?? [])]);
  return (name, _options, callback) =>
    resolver.resolve4(name, (error, addresses = []) =>
      callback(
        error,
        addresses.map((address) => ({ address, family: 4 })),
      ),
    );
};

/** Returns the layers that `zone health` does not report as healthy, each with its first problem. */
export async function healthProblems(zone: string): Promise<string[]> {
  const { code, stdout, stderr } = await run('zone', 'health', zone, '--json');
  const { layers = assert.fail(stdout + stderr) } = JSON.parse(stdout) as {
    layers?: ClusterComponentHealth[];
  };
  const unhealthy = layers.filter(({ state }) => state !== 'healthy');
  assert.equal(code, unhealthy.length === 0 ? 0 : 1);
  return unhealthy.map(({ layer, problems }) => `${layer}: ${problems[0]}`);
}

/** Values of a zone file by dotted path, such as `border.count`. */
export type Changes = Readonly<Record<string, unknown>>;

export class OwnZone {
  readonly name: string;
  readonly domain: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'zonewright-zone-'));
  readonly #document = parseDocument(readFileSync(ZONE_FILE, 'utf8'));

  constructor(index: number) {
    this.name = zoneName(index);
    this.domain = `${this.name}.dev.zonewright.test`;
    this.file({
      zone: index,
      'image.recipe': join(root, 'examples/images/zone'),
      'workers.0.count': 1,
      'kubernetes.podCidr': `10.${60 + index}.0.0/16`,
      'kubernetes.serviceCidr': `10.${92 + index}.0.0/16`,
    });
  }

  /** Applies changes to the zone file, which later calls keep, and returns its path. `undefined` removes a key. */
  file(changes: Changes): string {
    for (const [path, value] of Object.entries(changes))
      if (value === undefined) this.#document.deleteIn(path.split('.'));
      else this.#document.setIn(path.split('.'), this.#document.createNode(value));
    return this.write('zone.yaml', String(this.#document));
  }

  /** Writes a file next to the zone file, and returns its path. */
  write(name: string, text: string): string {
    writeFileSync(join(this.#folder, name), text);
    return join(this.#folder, name);
  }

  async create(changes: Changes): Promise<void> {
    await sharedSandbox();
    // A reused sandbox may still have the zone from an interrupted run.
    const verb = (await machinesOf(this.name)).size === 0 ? 'create' : 'update';
    await good('zone', verb, this.file(changes), '--yes', '--on-failure', 'keep');
  }

  update(changes: Changes, ...options: string[]) {
    return good('zone', 'update', this.file(changes), '--yes', '--on-failure', 'keep', ...options);
  }

  async destroy(): Promise<void> {
    await good('zone', 'destroy', this.name, '--yes', '--on-failure', 'keep');
    rmSync(this.#folder, { recursive: true });
  }

  async machine(name: string): Promise<Machine> {
    return (await machinesOf(this.name, name)).get(name) ?? assert.fail(`${name} is not running`);
  }

  /** Applies the example service. @param more an extra attribute of the service, as one line of YAML */
  async serve(instances: number, more = ''): Promise<void> {
    const text = readFileSync(join(root, 'examples/services.yml'), 'utf8')
      .replace('instances: 5', `instances: ${instances}\n  ${more}`)
      .replace('available: 4', `available: ${instances - 1}`);
    const file = this.write('services.yml', text);
    await good('service', 'apply', file, '--zone', this.name, '--yes', '--soak', '1s');
  }

  /**
   * 20 requests a second to the name of all borders, half of them over keep-alive connections. A request that gets no
   * answer for 10 s has failed.
   *
   * @param keepAlives one load of 10 requests a second for each
   */
  load(keepAlives: readonly boolean[] = [true, false]): LoadGenerator {
    const url = `http://border.${this.domain}/web`;
    const loads = keepAlives.map((keepAlive) =>
      startHttpLoadGenerator({ url, rate: 10, keepAlive, lookup: lookup(), timeoutMs: 10_000 }),
    );
    // Both loads run over the same time, so their durations must not be added.
    const sum = (reports: readonly LoadTestReport[]) => ({
      ...mergeLoadTestReports(reports)!,
      seconds: reports[0]!.seconds,
    });
    return {
      report: () => sum(loads.map((load) => load.report())),
      stop: async () => sum(await Promise.all(loads.map((load) => load.stop()))),
    };
  }

  async waitUntilHealthy(): Promise<void> {
    const isHealthy = async () => {
      assert.deepEqual(await healthProblems(this.name), []);
      return true;
    };
    await until(`${this.name} to be healthy`, 300, isHealthy, 5_000);
  }

  /** Waits until the status of the zone's watch satisfies `holds`. @returns the seconds that this took */
  async waitForWatch(what: string, holds: (watched: ZoneWatchStatus) => boolean): Promise<number> {
    const since = Date.now();
    const client = await connectTemporal(loadContext('sandbox'));
    const check = async () => {
      const watched = await readZoneWatchStatus(client, this.name);
      assert.ok(watched && holds(watched), JSON.stringify(watched));
      return true;
    };
    await until(`the watch to report ${what}`, 600, check, 1_000).finally(() => client.connection.close());
    return Math.round((Date.now() - since) / 1_000);
  }
}
