import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Variant } from './variants.ts';

const script = join(import.meta.dirname, 'worker-process.ts');

/** Short windows, so that a test can wait out an ambiguous request. The AWS API proxy's stale reads are shorter. */
const TIMEOUTS = {
  ZONEWRIGHT_CONSISTENCY_WINDOW_MS: '2000',
  ZONEWRIGHT_POLL_MS: '500',
  ZONEWRIGHT_REQUEST_TIMEOUT_MS: '4000',
  ZONEWRIGHT_LONGEST_REQUEST_MS: '4000',
};

/** How much of a worker's log is kept: enough to see why it exited. */
const LOG_CHARACTERS = 20_000;

/** A worker process that a test can kill at any moment, as a power cut would. */
export class KillableWorker {
  #child: ChildProcess | undefined;
  #log = '';
  readonly #command: readonly string[];
  readonly #pace: Readonly<Record<string, string>>;

  constructor(variant: Variant = 'plain', command = [script, variant], timeouts = {}) {
    this.#command = command;
    this.#pace = { ...TIMEOUTS, ...timeouts };
  }

  /** Returns once the worker is polling. @throws {Error} with the worker's log if it exits before that */
  async start(): Promise<void> {
    const child = spawn(process.execPath, [...this.#command], {
      env: { ...process.env, ...this.#pace, ZONEWRIGHT_CONTEXT: 'sandbox' },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#child = child;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    child.stderr?.on('data', (data: Buffer) => {
      this.#log = (this.#log + data.toString()).slice(-LOG_CHARACTERS);
      if (this.#log.includes('worker ready')) resolve();
    });
    child.once('exit', (code) => reject(new Error(`Worker ended with ${code}:\n${this.#log}`)));
    await promise;
  }

  /** Sends SIGKILL, so the worker cannot clean up. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL');
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Suspends the process until `thaw`. */
  freeze(): void {
    this.#child?.kill('SIGSTOP');
  }

  thaw(): void {
    this.#child?.kill('SIGCONT');
  }

  async stop(): Promise<void> {
    await this.#end('SIGTERM');
  }

  get log(): string {
    return this.#log;
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    this.#log = '';
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exit = once(child, 'exit');
    child.kill(signal);
    await exit;
  }
}
