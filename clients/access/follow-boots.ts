/** `--log`: prints the console output and the join log of each machine that a running operation launches. */
import { setTimeout as sleep } from 'node:timers/promises';
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { linesAddedSince, parseJoinLog } from '../../domain/logs/boot-logs.ts';
import { BOOT_LOG_POLL_MS, BootLogs, type BootedMachine } from './boot-logs.ts';

type Print = (line: string) => void;

/** Follows each instance that appears in a zone until it has joined, or until `ended` is aborted. */
export const followNewMachines = (
  context: ZonewrightContext,
  zone: string,
  print: Print,
  ended: AbortSignal,
): Promise<void> =>
  withAws(context, async (aws) => {
    const logs = new BootLogs(aws, context);
    const follower = new BootFollower(logs, print);
    const finished = new Set((await logs.instancesOf(zone)).map(({ instanceId }) => instanceId));
    for (let isLast = false; !isLast;) {
      // An abort only ends the sleep early, so that the last lines are still read.
      isLast = await sleep(BOOT_LOG_POLL_MS, false, { signal: ended }).catch(() => true);
      const machines = await follower.orWarn('the list of instances', logs.instancesOf(zone));
      for (const machine of machines.filter(({ instanceId }) => !finished.has(instanceId)))
        if ((await follower.printNewLines(machine, isLast)) === 'joined') finished.add(machine.instanceId);
    }
  });

class BootFollower {
  readonly #logs: BootLogs;
  readonly #print: Print;
  /** What each log held when it was last read, by instance id and source. */
  readonly #shown = new Map<string, readonly string[]>();
  readonly #warned = new Set<string>();

  constructor(logs: BootLogs, print: Print) {
    this.#logs = logs;
    this.#print = print;
  }

  async printNewLines(booted: BootedMachine, isLast: boolean): Promise<'joined' | 'booting'> {
    const { machine, instanceId } = booted;
    // The join log is read first, so that the console is complete up to the line that ends the following.
    const join = await this.orWarn('the join logs', this.#logs.joinLog(booted));
    const output = await this.orWarn('the console output', this.#logs.console(booted, isLast));
    for (const line of this.#added(`${instanceId} console`, output))
      this.#print(`${machine} console | ${line}`);
    const added = parseJoinLog(this.#added(`${instanceId} join`, join));
    for (const { text } of added) this.#print(`${machine} join | ${text}`);
    return added.some(({ text }) => text === 'ready') ? 'joined' : 'booting';
  }

  /** A failed read is reported once and tried again, so that a missing permission for one log does not hide the other. */
  orWarn<T>(what: string, reading: Promise<readonly T[]>): Promise<readonly T[]> {
    return reading.catch((error: unknown) => {
      if (!this.#warned.has(what)) this.#print(`warning: cannot read ${what}: ${reasonOf(error)}`);
      this.#warned.add(what);
      return [];
    });
  }

  #added(log: string, lines: readonly string[]): readonly string[] {
    const added = linesAddedSince(this.#shown.get(log) ?? [], lines);
    if (lines.length > 0) this.#shown.set(log, lines);
    return added;
  }
}
