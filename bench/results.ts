/** `bench/results.json` holds the current figures. Running a benchmark replaces its entry. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { median, measurementKey, type BenchResult, type Computer, type Unit } from './measurement.ts';
import { publishedKeys } from './sections.ts';

export const RESULTS_FILE = join(import.meta.dirname, 'results.json');

export interface Figure {
  readonly median: number;
  readonly unit: Unit;
  readonly samples: number;
}

export interface Entry {
  /** The release that was in development. */
  readonly release: string;
  /** For example `2026-12`. */
  readonly month: string;
  readonly computer: Computer;
  /** The load average before the run, which shows whether the computer was idle. Absent if it was not recorded. */
  readonly load?: number;
  /** A caveat about these figures, added to the file manually. The next run drops it. */
  readonly note?: string;
  readonly figures: Readonly<Record<string, Figure>>;
}

/** Figures from tests and one-off measurements. Edit them in the file. */
export interface ManualEntry {
  readonly title: string;
  readonly method: string;
  /** The first row holds the column headings. */
  readonly table: readonly (readonly string[])[];
}

export interface Results {
  readonly benchmarks: Readonly<Record<string, Entry>>;
  readonly manual: readonly ManualEntry[];
}

export const readResults = (file = RESULTS_FILE): Results =>
  JSON.parse(readFileSync(file, 'utf8')) as Results;

/** Replaces the benchmark's entry with the medians of its published measurements. */
export function saveResult(result: BenchResult, file = RESULTS_FILE): void {
  const { bench, release, startedAt, computer, load, measurements } = result;
  const figures: Record<string, Figure> = {};
  for (const measurement of measurements) {
    const { values, unit } = measurement;
    const key = measurementKey(measurement);
    if (!publishedKeys(bench).includes(key)) continue;
    figures[key] = {
      median: Number(median(values).toFixed(3)),
      unit,
      samples: values.length,
    };
  }
  const entry: Entry = {
    release,
    month: startedAt.slice(0, 7),
    computer,
    load: load.before,
    figures,
  };
  const { benchmarks, manual } = readResults(file);
  const updated: Results = { benchmarks: { ...benchmarks, [bench]: entry }, manual };
  writeFileSync(file, `${JSON.stringify(updated, undefined, 2)}\n`);
}
