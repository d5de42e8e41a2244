/** Records a service's request results and its number of registered instances over time. */
import { spawn, type ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { LoadGenerator, LoadTestReport } from '../../sandbox/load/load.ts';
import { mergeLoadTestReports } from '../../sandbox/load/merge-reports.ts';
import { discoveryAccess } from '../faults/harness/discovery-keys.ts';
import { nsenterCommand, inside, type Machine } from '../system/machines.ts';
import type { Outage } from '../request-loss.ts';
import { startLoads } from './web-service.ts';

/** Requests per second of each of the two loads (keep-alive and new connections). Low enough for a busy host. */
export const RATE = 25;
const HOSTS = '/services/web/hosts/';
const SAMPLE_MS = 250;
/** Runs a command until standard input closes, so that it cannot outlive the test. */
const UNTIL_CLOSED = '"$@" & cat >/dev/null; kill $!';

export interface Sample {
  /** Milliseconds since the recording started. */
  readonly atMs: number;
  /** Number of registered instances. */
  readonly announced: number;
  readonly succeeded: number;
  readonly failed: number;
}

export interface Recorded {
  readonly report: LoadTestReport;
  readonly samples: readonly Sample[];
  /** Times at which faults were injected, in milliseconds since the recording started. */
  readonly marks: readonly number[];
  /** Absent when no request may fail. */
  readonly outage: Outage | undefined;
}

export class Recording {
  readonly #began = performance.now();
  readonly #loads: readonly LoadGenerator[];
  readonly #watch: ChildProcess;
  readonly #announced: Set<string>;
  readonly #samples: Sample[] = [];
  readonly #marks: number[] = [];
  #outage: Outage | undefined;
  readonly #timer: NodeJS.Timeout;

  private constructor(border: Machine, access: readonly string[], announced: readonly string[]) {
    this.#announced = new Set(announced);
    const command = ['env', 'ETCDCTL_API=3', 'etcdctl', ...access, 'watch', '--prefix', HOSTS];
    const [program, args] = nsenterCommand(border, 'sh', '-c', UNTIL_CLOSED, 'sh', ...command);
    this.#watch = spawn(program, args, { stdio: ['pipe', 'pipe', 'ignore'] });
    let event = '';
    createInterface({ input: this.#watch.stdout! }).on('line', (line) => {
      if (line.startsWith(HOSTS)) this.#announced[event === 'PUT' ? 'add' : 'delete'](line);
      event = line;
    });
    this.#loads = startLoads(border, RATE);
    this.#timer = setInterval(() => this.#sample(), SAMPLE_MS);
  }

  static async start(border: Machine): Promise<Recording> {
    const access = (await discoveryAccess(border)) ?? [];
    const keys = ['get', '--prefix', '--keys-only', HOSTS];
    const registered = await inside(border, 'env', 'ETCDCTL_API=3', 'etcdctl', ...access, ...keys);
    return new Recording(border, access, registered.split('\n').filter(Boolean));
  }

  mark(): void {
    this.#marks.push(this.#now());
  }

  /** Runs `cause`, and allows up to `maxFailures` of the requests that are in flight while it runs to fail. */
  async outage(maxFailures: number, cause: () => Promise<unknown>): Promise<void> {
    // Failures carry the time of their load's clock.
    const loadTimes = () => this.#loads.map((load) => load.report().seconds * 1_000);
    const fromMs = Math.floor(Math.min(...loadTimes()));
    await cause();
    this.#outage = { fromMs, untilMs: Math.ceil(Math.max(...loadTimes())), maxFailures };
  }

  async stop(): Promise<Recorded> {
    const reports = await Promise.all(this.#loads.map((load) => load.stop()));
    clearInterval(this.#timer);
    this.#sample();
    this.#watch.stdin?.end();
    // The two loads ran concurrently, so their durations must not be added.
    const report = { ...mergeLoadTestReports(reports)!, seconds: this.#now() / 1_000 };
    return { report, samples: this.#samples, marks: this.#marks, outage: this.#outage };
  }

  #now = (): number => Math.round(performance.now() - this.#began);

  #sample(): void {
    const { succeeded, failed } = mergeLoadTestReports(this.#loads.map((load) => load.report()))!;
    this.#samples.push({ atMs: this.#now(), announced: this.#announced.size, succeeded, failed });
  }
}
