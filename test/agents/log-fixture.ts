/** Runs the log store and gateway on loopback with their units' commands, and machines with their own journal. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fetch } from 'undici';
import { findFreeLocalPort } from '../../connections/free-port.ts';
import { LOG_STORE_PORT, LOG_STORE_MACHINE, LOG_INGEST_PORT } from '../../domain/machines/logs.ts';
import { obtainToolByName, type ToolName } from '../../toolchain/index.ts';
import { unitCommand } from './unit-files.ts';
import { until } from '../waiting.ts';

const IMAGE = join(import.meta.dirname, '../../examples/images/zone/files');

/** Replaces paths and addresses in unit files with their local equivalents. */
type Replacements = readonly (readonly [there: string, here: string])[];

export class TestLogs {
  readonly folder: string;
  /** Address of the log store, for searches. */
  readonly store: string;
  /** Address that machines send logs to. */
  readonly gate: string;
  readonly #children: ChildProcess[] = [];
  readonly #here: Replacements;

  private constructor(folder: string, [store = 0, gate = 0]: readonly number[], here: Replacements) {
    this.folder = folder;
    this.store = `127.0.0.1:${store}`;
    this.gate = `127.0.0.1:${gate}`;
    const config = join(this.folder, 'logs.cfg');
    const text = readFileSync(join(IMAGE, 'monitoring/logs.cfg'), 'utf8')
      .replace(`"\${ZW_PRIVATE_IP}:${LOG_INGEST_PORT}"`, this.gate)
      .replace(`127.0.0.1:${LOG_STORE_PORT}`, this.store);
    writeFileSync(config, text);
    this.#here = [
      ...here,
      ['/usr/share/zonewright/monitoring/logs.cfg', config],
      ['/var/lib', this.folder],
      [`${LOG_STORE_MACHINE}.zone.local:${LOG_INGEST_PORT}`, this.gate],
      [`-httpListenAddr=:${LOG_STORE_PORT}`, `-httpListenAddr=${this.store}`],
    ];
  }

  /** @param changes text replacements for the units' commands */
  static async start(changes: Readonly<Record<string, string>> = {}): Promise<TestLogs> {
    const folder = mkdtempSync(join(tmpdir(), 'zonewright-logs-'));
    const haproxy = ['/usr/sbin/haproxy', await obtainToolByName('haproxy')] as const;
    const ports = [await findFreeLocalPort(), await findFreeLocalPort()];
    const logs = new TestLogs(folder, ports, [...Object.entries(changes), haproxy]);
    mkdirSync(join(folder, 'zonewright-sender'));
    await logs.run('zonewright-log-store.service');
    await logs.run('zonewright-log-gate.service');
    for (const address of [logs.store, logs.gate])
      await until(
        `${address} responds`,
        10,
        () => fetch(`http://${address}/health`).catch(() => undefined),
        20,
      );
    return logs;
  }

  /** Runs a unit's command, on a test machine or on the host. */
  async run(unit: string, on?: TestMachine): Promise<ChildProcess> {
    const words = unitCommand(unit, { ZW_PRIVATE_IP: '127.0.0.1' }).map((word) =>
      this.#here.reduce((text, [there, here]) => text.replace(there, here), word),
    );
    // The image's programs have the same names as the toolchain's tools.
    const [, path = '', name] =
      /^(\/usr\/local\/(?:bin|lib\/zonewright)\/([\w-]+))/.exec(words[0] ?? '') ?? [];
    if (name !== undefined) words[0] = words[0]!.replace(path, await obtainToolByName(name as ToolName));
    const [program = '', ...args] = [...(on?.commandPrefix ?? []), ...words];
    const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
    this.#children.push(child);
    return child;
  }

  async stop(): Promise<void> {
    for (const child of this.#children.toReversed()) await end(child);
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** A machine with its own host name, journal and container logs. It shares everything else with the host. */
export class TestMachine {
  readonly #log = mkdtempSync(join(tmpdir(), 'zonewright-machine-'));
  readonly #journald: ChildProcess;

  private constructor(hostname: string) {
    mkdirSync(join(this.#log, 'journal'));
    const boot = [
      `hostname ${hostname}`,
      `mount --bind ${this.#log} /var/log`,
      'mount -t tmpfs run /run',
      'mkdir -p /run/systemd/journal /run/systemd/journald.conf.d',
      'touch /run/systemd/journal/flushed',
      `cp ${join(IMAGE, 'journald.conf')} /run/systemd/journald.conf.d/`,
      'exec /lib/systemd/systemd-journald',
    ];
    this.#journald = spawn('unshare', ['--mount', '--uts', 'sh', '-c', boot.join(' && ')], {
      stdio: 'ignore',
    });
  }

  static async start(hostname: string): Promise<TestMachine> {
    const machine = new TestMachine(hostname);
    await until('the journal accepts lines', 10, () => machine.write('systemd', 'hello'), 20);
    return machine;
  }

  /** The prefix that runs a command in this machine's namespaces. */
  get commandPrefix(): readonly string[] {
    return ['nsenter', '-t', String(this.#journald.pid), '--mount', '--uts'];
  }

  /** Writes a line to the journal under a syslog identifier. */
  async write(identifier: string, line: string): Promise<boolean> {
    const [program = '', ...args] = [...this.commandPrefix, 'systemd-cat', '-t', identifier, 'echo', line];
    const [code] = (await once(spawn(program, args, { stdio: 'ignore' }), 'exit')) as [number | null];
    return code === 0;
  }

  /** Writes a container log line in containerd's format. @param pod `default_web-g2-7_<uid>` */
  logFromContainer(pod: string, container: string, line: string): void {
    appendFileSync(this.containerLog(pod, container), `${new Date().toISOString()} stdout F ${line}\n`);
  }

  containerLog(pod: string, container: string): string {
    const folder = join(this.#log, 'pods', pod, container);
    mkdirSync(folder, { recursive: true });
    return join(folder, '0.log');
  }

  async stop(): Promise<void> {
    await end(this.#journald);
    rmSync(this.#log, { recursive: true, force: true });
  }
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = once(child, 'exit');
  child.kill();
  await ended;
}
