import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { MachineError } from './errors.ts';
import type { MachineSpec } from './model.ts';
import { containerInitPid, signalProcess } from './processes.ts';

/** SIGRTMIN+3, the signal that tells systemd to shut the machine down. */
const HALT_SIGNAL = 37;

/** A booted machine, until its process exits. */
export class RunningMachine {
  readonly spec: MachineSpec;
  readonly pid: number;
  /** True if the exit was requested, in which case exit listeners are not notified. */
  expected = false;
  readonly #ended: Promise<void>;
  #running = true;

  /** @param onExit cleanup that must finish before the machine counts as stopped */
  constructor(spec: MachineSpec, child: ChildProcess, onExit: (status: number | null) => Promise<void>) {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    child.once('error', () => resolve());
    if (child.pid === undefined) {
      throw new MachineError(`Cannot boot machine "${spec.instanceId}": its process could not be spawned`);
    }
    this.spec = spec;
    this.pid = child.pid;
    this.#ended = ended;
    child.once('exit', (status) => {
      this.#running = false;
      void onExit(status).then(resolve);
    });
  }

  /** Shuts down cleanly, and kills the machine if that takes longer than `graceSeconds`. */
  async halt(graceSeconds: number): Promise<void> {
    this.expected = true;
    const end = performance.now() + graceSeconds * 1000;
    // systemd ignores the signal early in boot, so keep sending it. Repeats are harmless.
    while (this.#running && performance.now() < end) {
      signalProcess(containerInitPid(this.pid), HALT_SIGNAL);
      await Promise.race([this.#ended, sleep(250)]);
    }
    await this.kill();
  }

  /** Kills the machine's PID 1, which kills all its other processes. systemd-nspawn then exits by itself. */
  async kill(): Promise<void> {
    this.expected = true;
    if (this.#running) signalProcess(containerInitPid(this.pid) ?? this.pid, 'SIGKILL');
    await this.#ended;
  }
}
