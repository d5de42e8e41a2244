/** Decides when the embedded Temporal's database and program are copied to the bucket. */
import { join } from 'node:path';
import type { Bucket } from '../../../connections/control-plane/sealed-objects.ts';
import { MINUTE } from '../../../domain/durations.ts';
import { reasonOf } from '../../../domain/failures/failure.ts';
import { KEPT_PROGRAM, versionOf } from '../../serve/temporal-program.ts';
import { copyDatabase, copyProgram } from './database.ts';

const COPY_INTERVAL_MS = 15 * MINUTE;

export interface EmbeddedTemporal {
  readonly id: string;
  readonly folder: string;
  /** The image's program. `serve` runs an older one if this one has another schema. */
  readonly program: string;
}

export class DatabaseCopier {
  readonly temporal: EmbeddedTemporal;
  readonly #store: Bucket;
  readonly #log: (line: string) => void;
  copiedAt: Date | undefined;
  problems: string[] = [];
  warnings: string[] = [];
  /** The version of the program that `serve` runs. */
  version: string | undefined;
  #nextCopyAt = 0;

  constructor(store: Bucket, temporal: EmbeddedTemporal, log: (line: string) => void) {
    this.#store = store;
    this.temporal = temporal;
    this.#log = log;
  }

  /** Without a first healthy start, the database might be empty or half made. */
  async copyIfDue(isHealthy: boolean): Promise<void> {
    if ((isHealthy || this.copiedAt !== undefined) && Date.now() >= this.#nextCopyAt) await this.#copy();
  }

  async copyAtShutdown(): Promise<void> {
    if (this.copiedAt !== undefined) await this.#copy();
  }

  async #copy(): Promise<void> {
    const began = new Date();
    try {
      this.version ??= await this.#copyProgramIfOlder();
      await copyDatabase(this.#store, this.temporal.folder, this.temporal.id);
      this.copiedAt = began;
      this.problems = [];
      this.#nextCopyAt = Date.now() + COPY_INTERVAL_MS;
    } catch (error) {
      const problem = `cannot copy Temporal's database to the bucket: ${reasonOf(error)}`;
      this.#log(problem);
      this.problems = [problem];
      this.#nextCopyAt = Date.now() + MINUTE;
    }
  }

  async #copyProgramIfOlder(): Promise<string | undefined> {
    const { id, folder, program } = this.temporal;
    const kept = versionOf(join(folder, KEPT_PROGRAM));
    const newest = versionOf(program);
    if (kept === undefined || kept === newest) return newest;
    await copyProgram(this.#store, folder, id);
    this.warnings = [
      `"${newest}" of this zonewright version cannot open Temporal's database; "zonewright control-plane update --new-database" switches to it`,
    ];
    return kept;
  }
}
