import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { ZonewrightError } from '../../domain/errors.ts';

/** Of a machine that shuts down or is out of memory, or of a person. */
const FROM_OUTSIDE = ['SIGTERM', 'SIGKILL', 'SIGINT', 'SIGHUP'];

/** A program that dies with this process, and of whose output the end is kept. */
export class Program {
  readonly #child: ChildProcess;
  readonly #path: string;
  #output = '';
  /** Exit code; 1 when it was ended by a signal. */
  readonly ended: Promise<number>;

  constructor(path: string, args: readonly string[]) {
    this.#path = path;
    const command = ['--pdeathsig', 'KILL', path, ...args];
    this.#child = spawn('setpriv', command, { stdio: ['ignore', 'pipe', 'pipe'] });
    const keep = (text: Buffer) => (this.#output = (this.#output + text.toString()).slice(-4_000));
    this.#child.stdout?.on('data', keep);
    this.#child.stderr?.on('data', keep);
    this.ended = once(this.#child, 'close').then(([code]) => (code as number | null) ?? 1);
    this.ended.catch(() => undefined);
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** @throws {ZonewrightError} `CloudUnavailable` where it has ended for no fault of what it was given */
  mustBeUndisturbed(): void {
    const { signalCode, exitCode } = this.#child;
    const isMissing = exitCode === 126 || exitCode === 127;
    if (!isMissing && !FROM_OUTSIDE.includes(signalCode ?? '')) return;
    const why = isMissing ? this.lastWords() : `it was ended by ${signalCode}`;
    throw new ZonewrightError('CloudUnavailable', `Cannot run "${this.#path}": ${why}`);
  }

  /** The last line that says anything. */
  lastWords(): string {
    const lines = this.#output.split('\n').map((line) => line.trim());
    const telling = lines.findLast((line) =>
      /^(Error|panic|fatal)|"level":"(fatal|panic|error)"/i.test(line),
    );
    return (telling ?? lines.findLast((line) => line !== '') ?? 'it said nothing').slice(0, 500);
  }

  async kill(): Promise<void> {
    if (!this.hasEnded) this.#child.kill('SIGKILL');
    await this.ended.catch(() => undefined);
  }
}
