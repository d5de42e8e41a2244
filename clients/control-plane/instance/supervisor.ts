/** Runs `serve` with the settings that the bucket names, copies its database, and reports its health to the bucket. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  CONTROL_PLANE_KEYS,
  REPORT_INTERVAL_MS,
  type MachineReport,
  type ServerSettings,
  externalTemporalOf,
  sharedContextOf,
  temporalIdOf,
} from '../../../domain/control-plane/installation.ts';
import { configHome } from '../../../connections/contexts.ts';
import type { TemporalInUse } from '../../../domain/control-plane/results.ts';
import { ZONEWRIGHT_VERSION } from '../../../domain/release.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { obtainToolByName } from '../../../toolchain/index.ts';
import { dataFolder } from '../../serve/data-folder.ts';
import { STOP_GRACE_MS, SupervisedProcess } from '../../serve/supervised-process.ts';
import { readInstallation, readSettings } from '../../../connections/control-plane/documents.ts';
import { writeSealedDocument, type Bucket } from '../../../connections/control-plane/sealed-objects.ts';
import { DatabaseCopier } from './database-copier.ts';
import { restoreDatabaseIfMissing } from './database.ts';
import { Mover } from './mover.ts';
import {
  contextNameOf,
  temporalContextOf,
  healthOf,
  prepareServe,
  type MachineHealth,
} from './serve-process.ts';
import type { CloudWatch } from '@aws-sdk/client-cloudwatch';
import { readUsage } from './usage.ts';
import { publishAlarmMetrics } from './alarm-metrics.ts';

const CHECK_MS = 5_000;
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
  readonly #mover: Mover;
  /** Stored settings never change. */
  readonly #knownSettings = new Map<string, ServerSettings>();
  readonly #lines: string[] = [];
  #serve: { readonly process: SupervisedProcess; readonly startedWith: string } | undefined;
  #settings = '';
  #address = '';
  #temporal: Omit<TemporalInUse, 'version'> | undefined;
  /** Undefined with an external Temporal. */
  #copier: DatabaseCopier | undefined;
  #checkedAt = performance.now();
  #hasAlarms = false;
  #reported = { at: 0, summary: '' };

  constructor(store: Bucket, machineNumber: number, cloudWatch: CloudWatch) {
    this.#cloudWatch = cloudWatch;
    this.#store = store;
    this.#machineNumber = machineNumber;
    this.#mover = new Mover({
      stateFile: join(configHome(), 'temporal-in-use.json'),
      log: this.#log,
      readSettings: (id) => this.#readSettings(id),
      contextOf: temporalContextOf,
      serve: async (id) => healthOf(await this.#serveWith(id)),
      stop: () => this.#stopServe(),
    });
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
    const { machineNumber, address, wanted, lastHealthy } = installation;
    if (machineNumber !== this.#machineNumber) {
      await this.#shutDown();
      return 'replaced';
    }
    this.#settings = wanted.settings;
    this.#address = address;
    const {
      problems,
      warnings = [],
      ...others
    } = await this.#mover.converge(wanted.settings, lastHealthy?.settings);
    await this.#copier?.copyIfDue(problems.length === 0);
    return {
      ...others,
      problems: [...problems, ...(this.#copier?.problems ?? [])],
      warnings: [...warnings, ...(this.#copier?.warnings ?? [])],
    };
  }

  async #readSettings(id: string): Promise<ServerSettings> {
    const settings = this.#knownSettings.get(id) ?? (await readSettings(this.#store, { settings: id }));
    this.#knownSettings.set(id, settings);
    return settings;
  }

  async #serveWith(id: string): Promise<SupervisedProcess> {
    const startedWith = `${id} at ${this.#address}`;
    if (this.#serve?.startedWith === startedWith) return this.#serve.process;
    const settings = await this.#readSettings(id);
    this.#hasAlarms = sharedContextOf(settings).alerts !== undefined;
    await this.#stopServe();
    this.#log(`starting release ${ZONEWRIGHT_VERSION} with settings ${startedWith}`);
    const serve = new SupervisedProcess(prepareServe(settings, this.#address), this.#log);
    const external = externalTemporalOf(settings);
    this.#temporal = { address: external?.address ?? null, namespace: (external ?? settings).namespace };
    if (external === undefined) await this.#prepareDatabase(temporalIdOf(settings));
    else this.#copier = undefined;
    // A failure shows in the process's status, and the process is restarted.
    serve.start().catch(() => undefined);
    this.#serve = { process: serve, startedWith };
    return serve;
  }

  async #prepareDatabase(id: string): Promise<void> {
    const folder = dataFolder(contextNameOf(id));
    const program = await obtainToolByName('temporal');
    if (this.#copier?.temporal.id !== id)
      this.#copier = new DatabaseCopier(this.#store, { id, folder, program }, this.#log);
    if (await restoreDatabaseIfMissing(this.#store, folder, program, this.#log, id))
      await sleep(Math.max(0, QUIET_MS - performance.now()));
  }

  async #stopServe(): Promise<void> {
    // `serve` first stops its workers, and then Temporal.
    await this.#serve?.process.stop(2 * STOP_GRACE_MS);
    this.#serve = undefined;
  }

  async #shutDown(): Promise<void> {
    if (this.#serve === undefined) return;
    await this.#stopServe();
    await this.#copier?.copyAtShutdown();
  }

  async #report(health: MachineHealth): Promise<void> {
    const state = { ...health, machineNumber: this.#machineNumber, settings: this.#settings };
    const summary = JSON.stringify(state);
    if (summary === this.#reported.summary && Date.now() - this.#reported.at < REPORT_INTERVAL_MS) return;
    const report: MachineReport = {
      format: 1,
      at: new Date().toISOString(),
      ...state,
      databaseCopiedAt: this.#copier?.copiedAt?.toISOString(),
      temporal: this.#temporal && { ...this.#temporal, version: this.#copier?.version ?? null },
      usage: readUsage(),
      log: this.#lines,
    };
    await writeSealedDocument(this.#store, CONTROL_PLANE_KEYS.report, report);
    this.#reported = { at: Date.now(), summary };
    if (this.#hasAlarms)
      await publishAlarmMetrics(this.#cloudWatch, health).catch((error: unknown) =>
        this.#log(`cannot report to CloudWatch: ${reasonOf(error)}`),
      );
  }

  readonly #log = (line: string): void => {
    process.stdout.write(`${line}\n`);
    this.#lines.push(`${new Date().toISOString()} ${line.slice(0, LONGEST_LINE)}`);
    if (this.#lines.length > LOG_LINES) this.#lines.shift();
  };
}
