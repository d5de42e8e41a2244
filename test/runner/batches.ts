/**
 * Loading the AWS, Kubernetes and Temporal libraries takes longer than most test files. The files of some folders therefore
 * run in batches, one after another in one process.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestFile } from './files.ts';

export interface FileBatch {
  readonly files: readonly TestFile[];
  /** A fixture whose `before` and `after` hooks surround the whole batch. */
  readonly fixture?: string;
}

/** The sizes are small enough to keep all processors busy, and to replace the time-skipping server before it grows slow. */
const BATCHED = [
  { folder: 'test/workflows/decisions/', size: 6, fixture: 'decisions.ts' },
  { folder: 'test/activities/', size: 8 },
  { folder: 'test/planning/', size: 8 },
  { folder: 'test/domain/', size: 30 },
];

/** Every file is in one batch. The batches of several files come first, so that the run does not end with a long one. */
export function batchesOf(root: string, files: readonly TestFile[]): FileBatch[] {
  const batches = BATCHED.flatMap(({ folder, size, fixture }) => {
    const members = files.filter(
      ({ path, gateMinutes }) =>
        path.startsWith(folder) &&
        gateMinutes === undefined &&
        (fixture === undefined || readFileSync(join(root, path), 'utf8').includes(`'./${fixture}'`)),
    );
    return [...Map.groupBy(members, (_, at) => Math.floor(at / size)).values()].map((some) => ({
      files: some,
      fixture: fixture && join(root, folder, fixture),
    }));
  });
  const batched = new Set(batches.flatMap((batch) => batch.files));
  return [...batches, ...files.filter((file) => !batched.has(file)).map((file) => ({ files: [file] }))];
}
