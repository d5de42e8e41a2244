/** Runs `serve` with the settings that the bucket names, copies its database, and reports its health to the bucket. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CONTROL_PLANE_KEYS,
  REPORT_INTERVAL_MS,
  type Deployment,
  type MachineReport,
  sharedContextOf,
} from '../../../domain/control-plane/installation.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { dataFolder } from '../../serve/data-folder.ts';
import { STOP_GRACE_MS, SupervisedProcess } from '../../serve/supervised-process.ts';
import { readInstallation, readSettings } from '../../../connections/control-plane/documents.ts';
import { writeSealedDocument, type Bucket } from '../../../connections/control-plane/sealed-objects.ts';
import { copyDatabase, restoreDatabaseIfMissing } from './database.ts';
import { CONTEXT_NAME, healthOf, prepareServe, type MachineHealth } from './serve-process.ts';
import type { CloudWatch } from '@aws-sdk/client-cloudwatch';
import { readUsage } from './usage.ts';
import { METRIC_NAMESPACE, alarmMetricsOf } from '../../../domain/control-plane/alarms.ts';

const CHECK_MS = 5_000;
const COPY_INTERVAL_MS = 15 * MINUTE;
/** Operations in a restored database must not continue before the lost machine's last AWS requests have finished. */
const QUIET_MS = MINUTE;
const LOG_LINES = 1_000;
const LONGEST_LINE = 2_000;

/** Longer than a copy or a restore of the database can take. */
const STUCK_MS = 30 * MINUTE;

export class Supervisor {
  readonly #store: Bucket;
  readonly #machineNumber: number;
  readonly #cloudWatch: CloudWatch;
  readonly #lines: string[] = [];
  #serve: { readonly process: SupervisedProcess; readonly startedWith: string } | undefined;
  #settings = '';
  #copiedAt: Date | undefined;
  #copyProblems: string[] = [];
  #nextCopyAt = 0;
  #checkedAt = performance.now();
  #hasAlarms = false;
  #reported = { at: 0, summary: '' };

  constructor(store: Bucket, machineNumber: number, cloudWatch: CloudWatch) {
    this.#cloudWatch = cloudWatch;
    this.#store = store;
    this.#machineNumber = machineNumber;
  }

  get isStuck(): boolean {
    return performance.now() - this.#checkedAt > STUCK_MS;
  }

  /** While the bucket is unreachable, `serve` keeps running as it is. */
  async run(signal: AbortSignal): Promise<void> {
    do {
      this.#checkedAt = performance.now();
      const health = await this.#check().catch((error: unknown): MachineHealth => {
        this.#log(reasonOf(error));
        return { problems: [reasonOf(error)], restarts: 0 };
      });
      if (health !== 'replaced')
        await this.#report(health).catch((error: unknown) => {
          const line = `cannot report to the bucket: ${reasonOf(error)}`;
          this.#log(line);
          process.stderr.write(`${line}\n`);
        });
    } while (await sleep(CHECK_MS, true, { signal }).catch(() => false));
    await this.#shutDown();
  }

  async #check(): Promise<MachineHealth | 'replaced'> {
    const installation = await readInstallation(this.#store);
    if (installation?.address === undefined) throw new Error('the bucket does not name an address yet');
    if (installation.machineNumber !== this.#machineNumber) {
      await this.#shutDown();
      return 'replaced';
    }
    const { problems, ...others } = await healthOf(
      await this.#serveWith(installation.wanted, installation.address),
    );
    // Without a first healthy start, the database might be empty or half made.
    if (problems.length === 0 || this.#copiedAt !== undefined) await this.#copyIfDue();
    return { problems: [...problems, ...this.#copyProblems], ...others };
  }

  async #serveWith(wanted: Deployment, address: string): Promise<SupervisedProcess> {
    const startedWith = `${wanted.settings} at ${address}`;
    this.#settings = wanted.settings;
    if (this.#serve?.startedWith === startedWith) return this.#serve.process;
    const settings = await readSettings(this.#store, wanted);
    this.#hasAlarms = sharedContextOf(settings).alerts !== undefined;
    await this.#stopServe();
    this.#log(`starting release ${wanted.release} with settings ${startedWith}`);
    const serve = new SupervisedProcess(prepareServe(settings, address), this.#log);
    const program = await obtainToolByName('temporal');
    if (await restoreDatabaseIfMissing(this.#store, dataFolder(CONTEXT_NAME), program, this.#log))
      await sleep(Math.max(0, QUIET_MS - performance.now()));
    // A failure shows in the process's status, and the process is restarted.
    serve.start().catch(() => undefined);
    this.#serve = { process: serve, startedWith };
    return serve;
  }

  async #stopServe(): Promise<void> {
    // `serve` first stops its workers, and then Temporal.
    await this.#serve?.process.stop(2 * STOP_GRACE_MS);
    this.#serve = undefined;
  }

  async #shutDown(): Promise<void> {
    if (this.#serve === undefined) return;
    await this.#stopServe();
    this.#nextCopyAt = 0;
    if (this.#copiedAt !== undefined) await this.#copyIfDue();
  }

  async #copyIfDue(): Promise<void> {
    if (Date.now() < this.#nextCopyAt) return;
    const began = new Date();
    try {
      await copyDatabase(this.#store, dataFolder(CONTEXT_NAME));
      this.#copiedAt = began;
      this.#copyProblems = [];
      this.#nextCopyAt = Date.now() + COPY_INTERVAL_MS;
    } catch (error) {
      const problem = `cannot copy Temporal's database to the bucket: ${reasonOf(error)}`;
      this.#log(problem);
      this.#copyProblems = [problem];
      this.#nextCopyAt = Date.now() + MINUTE;
    }
  }

  async #report(health: MachineHealth): Promise<void> {
    const state = { ...health, machineNumber: this.#machineNumber, settings: this.#settings };
    const summary = JSON.stringify(state);
    if (summary === this.#reported.summary && Date.now() - this.#reported.at < REPORT_INTERVAL_MS) return;
    const report: MachineReport = {
      format: 1,
      at: new Date().toISOString(),
      ...state,
      databaseCopiedAt: this.#copiedAt?.toISOString(),
      usage: readUsage(),
      log: this.#lines,
    };
    await writeSealedDocument(this.#store, CONTROL_PLANE_KEYS.report, report);
    this.#reported = { at: Date.now(), summary };
    if (this.#hasAlarms)
      await this.#cloudWatch
        .putMetricData({ Namespace: METRIC_NAMESPACE, MetricData: alarmMetricsOf(health) })
        .catch((error: unknown) => this.#log(`cannot report to CloudWatch: ${reasonOf(error)}`));
  }

  readonly #log = (line: string): void => {
    process.stdout.write(`${line}\n`);
    this.#lines.push(`${new Date().toISOString()} ${line.slice(0, LONGEST_LINE)}`);
    if (this.#lines.length > LOG_LINES) this.#lines.shift();
  };
}
