/** Runs a server process in a network namespace and restarts it if it exits. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

export interface NetnsServerSettings {
  readonly name: string;
  readonly command: string;
  readonly args: readonly string[];
  /** Path of the network namespace in which the server runs. */
  readonly namespace: string;
  /** Matches the output that the server prints when it is ready. */
  readonly ready: RegExp;
}

const READY_MS = 15_000;
const RESTART_DELAY_MS = 500;

export class NetnsServerProcess {
  readonly #settings: NetnsServerSettings;
  #child: ChildProcess | undefined;
  #closing = false;

  constructor(settings: NetnsServerSettings) {
    this.#settings = settings;
  }

  /** Resolves when the server is ready. @throws {Error} with the server's output, if it exits or times out */
  async start(): Promise<void> {
    const { name, command, args, namespace, ready } = this.#settings;
    const child = spawn('nsenter', [`--net=${namespace}`, command, ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#child = child;
    let output = '';
    const serving = new Promise<void>((resolve, reject) => {
      const onOutput = (data: Buffer): void => {
        output = `${output}${data.toString()}`.slice(-2000);
        if (ready.test(output)) resolve();
      };
      child.stdout.on('data', onOutput);
      child.stderr.on('data', onOutput);
      child.once('error', reject);
      child.once('exit', (code) =>
        reject(new Error(`Cannot run ${name}: it exited with code ${code}: ${output}`)),
      );
    });
    const timeout = AbortSignal.timeout(READY_MS);
    await Promise.race([
      serving,
      once(timeout, 'abort').then(() =>
        Promise.reject(new Error(`Cannot run ${name}: not ready in time: ${output}`)),
      ),
    ]).finally(() => serving.catch(() => undefined));
    child.once('exit', (code) => {
      if (!this.#closing) void this.#restart(code, output);
    });
  }

  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  async close(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    this.#closing = true;
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill(signal);
    await ended;
  }

  async #restart(code: number | null, output: string): Promise<void> {
    console.error(`${this.#settings.name} exited with code ${code}, restarting it: ${output}`);
    await sleep(RESTART_DELAY_MS);
    if (!this.#closing) await this.start().catch((error: unknown) => console.error(error));
  }
}
