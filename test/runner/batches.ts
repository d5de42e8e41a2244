/**
 * Loading the AWS, Kubernetes and Temporal libraries takes longer than most test files. The files of most folders therefore
 * run in batches, one after another in one process.
 */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { TestFile } from './files.ts';

export interface FileBatch {
  readonly files: readonly TestFile[];
  /** A fixture whose `before` and `after` hooks surround the whole batch. */
  readonly fixture?: string;
}

/** These bring up sandboxes of their own and mostly wait. They run beside the unit tests, but not beside each other. */
export const SMALL_SANDBOX_FILES =
  /^test\/sandbox\/(dns|kernel-limits|kill|machines|metadata|network|network-traffic|no-way-out|supervisor)\.test\.ts$/;

/** A file belongs to the first entry that matches. Long batches come first, so that the run does not end with one. */
const BATCHED = [
  { paths: SMALL_SANDBOX_FILES, size: Infinity },
  { paths: /^test\/workflows\/decisions\//, size: 18, fixture: 'test/workflows/decisions/decisions.ts' },
  // The test of the heap must see the stack traces that a batch turns off.
  { paths: /^test\/workflows\/(?!replay\/heap)/, size: 8 },
  { paths: /^test\/activities\//, size: 18 },
  { paths: /^test\/services\//, size: 2 },
  // These two start Temporal while they load. In a batch, their tests have gone unreported.
  { paths: /^test\/clients\/(?!temporal-move|cli\/serve-database)/, size: 20 },
  { paths: /^test\/planning\//, size: 12 },
  { paths: /^test\/(releases|workers)\//, size: 10 },
  { paths: /^test\/(agents|sandbox)\//, size: 18 },
  { paths: /^test\/(connections|domain|machine)\//, size: 30 },
];

/** Every file is in one batch. */
export function batchesOf(root: string, files: readonly TestFile[]): FileBatch[] {
  const usesFixture = (path: string, fixture: string) =>
    readFileSync(join(root, path), 'utf8').includes(`'./${basename(fixture)}'`);
  const groups = Map.groupBy(files, ({ path, gateMinutes }) =>
    BATCHED.find(
      ({ paths, fixture }) =>
        gateMinutes === undefined && paths.test(path) && (!fixture || usesFixture(path, fixture)),
    ),
  );
  const batches = BATCHED.flatMap((entry) =>
    [...Map.groupBy(groups.get(entry) ?? [], (_, at) => Math.floor(at / entry.size)).values()].map(
      (some) => ({
        files: some,
        fixture: entry.fixture && join(root, entry.fixture),
      }),
    ),
  );
  return [...(groups.get(undefined) ?? []).map((file) => ({ files: [file] })), ...batches];
}
