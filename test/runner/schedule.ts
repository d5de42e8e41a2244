/** Divides test files between computers, and chooses those that fit into a time budget. */
import { isStory, type TestFile } from './files.ts';

/** The estimates were measured with this many unit tests at once. A shard must not depend on the computer that runs it. */
const PARALLEL_UNIT_TESTS = 3;

/** The slowest files of the main suite, with their minutes on two cores. They keep its shards about equally long. */
const SLOW_FILES: Readonly<Record<string, number>> = {
  'test/system/demo.test.ts': 6,
  'test/services/bad-releases.test.ts': 3,
  'test/workflows/replay/replay.test.ts': 1,
  'test/project/package.test.ts': 2,
  'test/workflows/lock-manager.test.ts': 2,
};

export function minutesOf({ path, stage, gateMinutes = SLOW_FILES[path] }: TestFile): number {
  return stage === 'unit' ? (gateMinutes ?? 0.2) / PARALLEL_UNIT_TESTS : (gateMinutes ?? 0.7);
}

/** The files of shard `index`, counted from 1, in their original order. All shards take about equally long, and a story stays whole. */
export function shardOf(files: readonly TestFile[], index: number, count: number): TestFile[] {
  const minutes = Array<number>(count).fill(0);
  const chosen = new Set<TestFile>();
  const groups = Map.groupBy(files, ({ stage, path }) => (isStory(stage) ? stage : path));
  const timeOf = (name: string): number => groups.get(name).reduce((sum, file) => sum + minutesOf(file), 0);
  for (const name of [...groups.keys()].toSorted((a, b) => timeOf(b) - timeOf(a) || (a < b ? -1 : 1))) {
    const shortest = minutes.indexOf(Math.min(...minutes));
    minutes[shortest]! += timeOf(name);
    if (shortest === index - 1) for (const file of groups.get(name)) chosen.add(file);
  }
  return files.filter((file) => chosen.has(file));
}

export interface Batch {
  readonly reason?: string;
  readonly files: readonly TestFile[];
}

/** What is known about the last run of a file. */
export interface Standing {
  /** ISO 8601, or empty if the file has never run. */
  readonly at: string;
  readonly hasFailed: boolean;
  /** Whether its inputs have changed since. */
  readonly isTouched: boolean;
}

const REASONS = ['failed last time', 'touched by changes', 'not run for longest'];

/** The most urgent files that fit, as batches to run in turn. Each batch keeps the original order. */
export function fitIntoBudget(
  files: readonly TestFile[],
  minutes: number,
  standingOf: (file: TestFile) => Standing,
): Batch[] {
  const ranked = files.map((file) => {
    const { at, hasFailed, isTouched } = standingOf(file);
    return { file, at, rank: hasFailed ? 0 : isTouched ? 1 : 2, fits: false };
  });
  let left = minutes;
  for (const one of ranked.toSorted((a, b) => a.rank - b.rank || a.at.localeCompare(b.at))) {
    one.fits = minutesOf(one.file) <= left;
    if (one.fits) left -= minutesOf(one.file);
  }
  return REASONS.map((reason, index) => ({
    reason,
    files: ranked.filter(({ rank, fits }) => fits && rank === index).map(({ file }) => file),
  })).filter((batch) => batch.files.length > 0);
}
