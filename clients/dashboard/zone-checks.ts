/** Caches a command such as `zone show` for the home page. Each run asks AWS and the zone's Temporal worker, which can take many seconds. */
import { setTimeout as sleep } from 'node:timers/promises';
import pLimit from 'p-limit';
import { MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { CliCommandRunner, CommandOutput } from './commands.ts';

export interface ZoneCheck {
  readonly output: CommandOutput;
  /** When the check finished, in ISO 8601 format. */
  readonly at: string;
}

const MAX_AGE_MS = MINUTE;
/** A page waits this long for a check, so that an unreachable zone does not hide the blocked operations. */
const WAIT_MS = 5_000;

export class ZoneChecks {
  readonly #run: CliCommandRunner;
  readonly #command: readonly string[];
  readonly #latest = new Map<string, ZoneCheck>();
  readonly #running = new Map<string, Promise<void>>();
  readonly #limit = pLimit(4);

  constructor(run: CliCommandRunner, command: readonly string[] = ['zone', 'show']) {
    this.#command = command;
    this.#run = run;
  }

  /** Returns the zone's latest check, and starts a new one if that is too old. Undefined until the first has finished. */
  async latest(zone: string): Promise<ZoneCheck | undefined> {
    const known = this.#latest.get(zone);
    if (known !== undefined && Date.now() - Date.parse(known.at) < MAX_AGE_MS) return known;
    const running = this.#running.getOrInsertComputed(zone, () => this.#check(zone));
    await Promise.race([running, sleep(WAIT_MS, undefined, { ref: false })]);
    return this.#latest.get(zone);
  }

  async #check(zone: string): Promise<void> {
    const output = await this.#limit(() => this.#run(...this.#command, '--', zone)).catch(
      (error: unknown) => ({
        document: undefined,
        text: '',
        said: reasonOf(error),
      }),
    );
    this.#latest.set(zone, { output, at: new Date().toISOString() });
    this.#running.delete(zone);
  }
}
