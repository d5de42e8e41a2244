import { readFileSync, renameSync } from 'node:fs';
import { haproxyConfigDigest } from '../../domain/discovery/haproxy.ts';
import { writeAtomically } from '../../connections/atomic-write.ts';
import { isPortFree } from '../../connections/tcp.ts';
import type { HaproxyProcess, HaproxyState } from './haproxy-process.ts';
import { updateHaproxyServers, haproxyServersMatchConfig } from './servers.ts';

const LOAD_MS = 10_000;
/** HAProxy keeps removed servers in memory. Beyond this many it is reloaded, once the config has been stable. */
const MAX_REMOVED_SERVERS = 100;
const QUIET_MS = 60_000;

/** Manages HAProxy's config file. The file is always valid, because HAProxy also loads it when it restarts. */
export class RouterConfiguration {
  readonly #file: string;
  readonly #haproxy: HaproxyProcess;
  /** When the config last changed, in milliseconds since the epoch. */
  changedAt = 0;

  constructor(file: string, haproxy: HaproxyProcess) {
    this.#file = file;
    this.#haproxy = haproxy;
  }

  read(): string | undefined {
    try {
      return readFileSync(this.#file, 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
  }

  /** Writes an initial config if there is none, so that HAProxy can start. */
  ensure(config: string): void {
    if (this.read() === undefined) this.#write(config);
  }

  /** Whether HAProxy must reload to apply a config. Adding or removing servers needs only its runtime API. */
  needsReload(config: string): boolean {
    return haproxyConfigDigest(this.read() ?? '') !== haproxyConfigDigest(config);
  }

  /**
   * Makes HAProxy use this config, unless it already does.
   *
   * @throws {Error} if HAProxy rejects or fails to load the config; the previous one then stays loaded and in the file
   */
  async load(config: string): Promise<HaproxyState> {
    const before = this.read();
    const isNew = before !== config;
    if (isNew) this.changedAt = Date.now();
    if (!this.needsReload(config)) {
      const changed = await updateHaproxyServers(this.#haproxy, await this.#running(), config);
      if (changed !== undefined) {
        // HAProxy accepted each server through the runtime API, so the file needs no validation.
        if (isNew) this.#write(config);
        return this.#hasManyRemovedServers(changed) ? this.#reload(changed, config, config) : changed;
      }
    }
    if (isNew) await this.#validateAndWrite(config);
    const running = await this.#running();
    return haproxyServersMatchConfig(running.current, config)
      ? running
      : this.#reload(running, config, before);
  }

  /** Reloads the current config. The old process closes each keep-alive connection after its next response. */
  async reload(): Promise<void> {
    const config = this.read() ?? '';
    await this.#reload(await this.#running(), config, config);
  }

  #hasManyRemovedServers({ current }: HaproxyState): boolean {
    const gone = [...(current?.servers.values() ?? [])].filter(({ isOut }) => isOut).length;
    return gone > MAX_REMOVED_SERVERS && Date.now() - this.changedAt > QUIET_MS;
  }

  /** Waits until HAProxy has a running worker process, and returns its state. @throws {Error} if it does not respond */
  #running(): Promise<HaproxyState> {
    return this.#haproxy.loadedWithin(LOAD_MS, ({ current }) => current !== undefined);
  }

  async #reload(former: HaproxyState, config: string, before: string | undefined): Promise<HaproxyState> {
    await this.#haproxy.reload();
    const loaded = await this.#haproxy.loadedWithin(
      LOAD_MS,
      ({ current }) => current?.pid !== former.current?.pid && haproxyServersMatchConfig(current, config),
    );
    if (haproxyServersMatchConfig(loaded.current, config)) return loaded;
    if (before !== undefined && before !== config) this.#write(before);
    throw new Error('haproxy validated the configuration but did not load it');
  }

  async #validateAndWrite(config: string): Promise<void> {
    const candidate = `${this.#file}.new`;
    this.#write(config, candidate);
    await this.#haproxy.check(candidate);
    renameSync(candidate, this.#file);
  }

  /**
   * Returns the ports that another program is listening on. HAProxy would pause its traffic while it tries to bind such a
   * port, and then fail the whole reload.
   */
  async portsInUse(ports: readonly number[], bind = ''): Promise<readonly number[]> {
    const own = new Set(
      [...(this.read() ?? '').matchAll(/^ {2}bind \S*:(\d+)$/gm)].map(([, port]) => Number(port)),
    );
    const newPorts = ports.filter((port) => !own.has(port));
    // Privileged ports, which this process cannot test, count as free.
    const free = await Promise.all(
      newPorts.map((port) => isPortFree({ host: bind || undefined, port }).catch(() => true)),
    );
    return newPorts.filter((_, at) => !free[at]);
  }

  #write(config: string, file = this.#file): void {
    writeAtomically(file, config, { mode: 0o640 });
  }
}
