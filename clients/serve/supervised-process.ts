/** Runs one server process: forwards its log, restarts it when it exits or hangs, and never lets it outlive this process. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClientError } from '../../connections/errors.ts';
import { pathToFileURL } from 'node:url';
import { modulePath } from '../../bin/installation.ts';

export interface ProcessDefinition {
  readonly name: string;
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** A log line that the process prints when it is ready, or a probe. */
  readonly ready: RegExp | (() => Promise<boolean>);
  /** A probe for a program other than Node, whose event loop is watched instead. */
  readonly isAlive?: () => Promise<boolean>;
  /** A ready process that shows no sign of life for this long is killed. Default: 40. */
  readonly hungAfterSeconds?: number;
  /** Default: half a minute. */
  readonly maxRestartDelayMs?: number;
}

export interface ProcessStatus {
  readonly name: string;
  readonly state: 'starting' | 'ready' | 'down';
  readonly pid?: number | undefined;
  readonly restarts: number;
  /** How the previous process ended, e.g. `exited with code 1`. */
  readonly lastExit?: string | undefined;
}

const FIRST_RESTART_DELAY_MS = 500;
/** The restart delay doubles up to this limit. It is reset after a process has run for this long. */
const MAX_RESTART_DELAY_MS = 30_000;
/** Time between SIGTERM and SIGKILL. A Temporal worker gives its activities ten seconds. */
export const STOP_GRACE_MS = 20_000;
const PROBE_INTERVAL_MS = 200;

/**
 * Replaces the shell with the command, and leaves a watcher in its process group. The watcher kills the group when its
 * stdin closes, which happens when the command exits or when this process dies, even by SIGKILL.
 */
const WATCHED = 'exec 3<&0; (read -r _ <&3; kill -s KILL 0) >/dev/null 2>&1 & exec "$@" 3<&- </dev/null';

export class SupervisedProcess {
  readonly #definition: ProcessDefinition;
  readonly #log: (line: string) => void;
  readonly #stopping = new AbortController();
  readonly #firstStart = Promise.withResolvers<void>();
  #supervising: Promise<void> | undefined;
  #child: ChildProcess | undefined;
  #state: ProcessStatus['state'] = 'down';
  #restarts = 0;
  #lastExit: string | undefined;

  constructor(definition: ProcessDefinition, log: (line: string) => void) {
    this.#definition = definition;
    this.#log = log;
  }

  get status(): ProcessStatus {
    return {
      name: this.#definition.name,
      state: this.#state,
      pid: this.#child?.pid,
      restarts: this.#restarts,
      lastExit: this.#lastExit,
    };
  }

  /**
   * Starts the process and keeps it running until `stop`. Resolves when it is ready.
   *
   * @throws {ClientError} if the first process exits before it is ready; it is still restarted
   */
  start(): Promise<void> {
    this.#supervising ??= this.#supervise();
    return this.#firstStart.promise;
  }

  async stop(graceMs: number = STOP_GRACE_MS): Promise<void> {
    this.#stopping.abort();
    this.#child?.kill('SIGTERM');
    const timer = setTimeout(() => this.#child?.kill('SIGKILL'), graceMs);
    await this.#supervising;
    clearTimeout(timer);
  }

  async #supervise(): Promise<void> {
    const { name, maxRestartDelayMs = MAX_RESTART_DELAY_MS } = this.#definition;
    const { signal } = this.#stopping;
    for (let delayMs = FIRST_RESTART_DELAY_MS; !signal.aborted;) {
      const began = performance.now();
      this.#lastExit = await this.#runOnce().catch((error: Error) => `could not be run (${error.message})`);
      this.#child = undefined;
      this.#state = 'down';
      this.#firstStart.reject(
        new ClientError('failed', `Cannot start ${name}: it ${this.#lastExit}; see its log above`),
      );
      if (signal.aborted) return;
      if (performance.now() - began > MAX_RESTART_DELAY_MS) delayMs = FIRST_RESTART_DELAY_MS;
      this.#log(`${name} ${this.#lastExit}`);
      if (!(await sleep(delayMs, true, { signal }).catch(() => false))) return;
      this.#log(`restarting ${name}`);
      delayMs = Math.min(delayMs * 2, maxRestartDelayMs);
      this.#restarts += 1;
    }
  }

  /** Runs the process until it exits, and returns how it ended. */
  async #runOnce(): Promise<string> {
    const { name, command, env, ready } = this.#definition;
    const [program = '', ...args] = command;
    const isNode = program === process.execPath;
    const preload = isNode
      ? [`--import=${pathToFileURL(modulePath('clients/serve/heartbeat.ts')).href}`]
      : [];
    // Its own process group also keeps Ctrl-C from reaching it, so that the processes can be stopped in order.
    const child = spawn('/bin/sh', ['-c', WATCHED, name, program, ...preload, ...args], {
      env: { ...env, ZONEWRIGHT_HEARTBEAT: '1' },
      detached: true,
      stdio: ['pipe', 'pipe', 'pipe', 'pipe', 'pipe'],
    });
    this.#child = child;
    this.#state = 'starting';
    await once(child, 'spawn');
    for (const input of [child.stdout, child.stderr])
      createInterface({ input }).on('line', (line) => {
        this.#log(`[${name}] ${line}`);
        if (ready instanceof RegExp && ready.test(line)) this.#markReady(child);
      });
    if (!(ready instanceof RegExp)) void this.#probeUntilReady(child, ready);
    if (isNode || this.#definition.isAlive) this.#killIfHung(child);
    const closed = new Promise((resolve) => child.once('close', resolve));
    const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
    child.stdin.destroy();
    // Wait for the last log lines, but not for a descendant that left the process group and holds the pipes open.
    await Promise.race([closed, sleep(1_000, undefined, { ref: false })]);
    return signal === null ? `exited with code ${code}` : `was killed by ${signal}`;
  }

  /** Counts ticks instead of reading a clock, so that a computer which has slept kills nothing. */
  #killIfHung(child: ChildProcess): void {
    const { name, isAlive, hungAfterSeconds = 40 } = this.#definition;
    let silentSeconds = 0;
    child.stdio[4]?.on('data', () => (silentSeconds = 0));
    const timer = setInterval(async () => {
      if (this.#state !== 'ready') return;
      if (++silentSeconds === hungAfterSeconds) {
        this.#log(`${name} has not responded for ${hungAfterSeconds} s`);
        child.kill('SIGKILL');
      } else if (await isAlive?.()) silentSeconds = 0;
    }, 1_000).unref();
    child.once('exit', () => clearInterval(timer));
  }

  async #probeUntilReady(child: ChildProcess, probe: () => Promise<boolean>): Promise<void> {
    while (this.#child === child && !(await probe())) await sleep(PROBE_INTERVAL_MS);
    this.#markReady(child);
  }

  #markReady(child: ChildProcess): void {
    if (this.#child !== child || child.exitCode !== null || child.signalCode !== null) return;
    this.#state = 'ready';
    this.#firstStart.resolve();
  }
}
