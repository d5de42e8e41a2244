/** Which test files each command runs. */
import { matchesGlob } from 'node:path/posix';
import { isStory, type TestFile } from './files.ts';

/**
 * `test` is `npm test`, and `quick` its part without servers. `rest` is the rest of the main suite, and `all` the whole main
 * suite. `core` is a part of `gate`. `exhaustive` is every file, without sampling.
 */
export type Suite = 'quick' | 'test' | 'rest' | 'all' | 'core' | 'gate' | 'exhaustive';

/** The pure tests, the decision tables and replay. They need no root, and no tool that has to be downloaded. */
const QUICK_FILES = ['test/domain/**', 'test/workflows/decisions/**', 'test/workflows/replay/**'];
/** This table counts the events of real histories, so it needs Temporal's time-skipping server. */
const NOT_QUICK = ['test/workflows/decisions/update-waves.test.ts'];

/** The six main workflows on machines that boot. */
export const DEMO = 'test/system/demo.test.ts';
/** Takes the demo's place in `npm test` for a user who is not root. */
export const LIGHT_DEMO = 'test/system/light-demo.test.ts';

const CORE_STAGES = ['unit', 'sandbox', 'shared zone'];
const CORE_FILES = ['test/kubeadm/**', 'test/system/aws-guide.test.ts', 'test/system/upgrade-from-*'];

const isGateFile = ({ gateMinutes }: TestFile): boolean => gateMinutes !== undefined;
const matchesAny = (path: string, globs: readonly string[]): boolean =>
  globs.some((glob) => matchesGlob(path, glob));

export const isQuick = (file: TestFile): boolean =>
  !isGateFile(file) && matchesAny(file.path, QUICK_FILES) && !NOT_QUICK.includes(file.path);

/** Whether the file belongs to the gate's core, which must pass on the very commit that is released. */
export const isCore = (file: TestFile): boolean =>
  isGateFile(file) && (CORE_STAGES.includes(file.stage) || matchesAny(file.path, CORE_FILES));

/** The files of a suite. With `filters`, the files whose path contains one of them or whose story has that name, whichever suite they belong to. */
export function selectTests(
  files: readonly TestFile[],
  suite: Suite,
  filters: readonly string[] = [],
  isRoot = process.getuid?.() === 0,
): TestFile[] {
  if (filters.length > 0)
    return files.filter(({ path, stage }) =>
      filters.some((filter) => path.includes(filter) || (isStory(stage) && stage === filter)),
    );
  const isInNpmTest = (file: TestFile): boolean =>
    isQuick(file) || file.path === (isRoot ? DEMO : LIGHT_DEMO);
  const belongsTo: Record<Suite, (file: TestFile) => boolean> = {
    quick: isQuick,
    test: isInNpmTest,
    rest: (file) => !isGateFile(file) && !isInNpmTest(file),
    all: (file) => !isGateFile(file),
    core: isCore,
    gate: isGateFile,
    exhaustive: () => true,
  };
  return files.filter(belongsTo[suite]);
}

/** What `npm test` says about the tests that it has not run. */
export function leftOutLines(files: readonly TestFile[], isRoot: boolean): string[] {
  const rest = selectTests(files, 'rest', [], isRoot);
  const withoutRoot = [
    'Without root no machine boots, so the light demo ran instead of the full one.',
    'BakeAmi, CreateZone, NodeJoin and NodeRemove ran only against scripted activities. To run them on machines:',
    '  sudo env "PATH=$PATH" npm test',
  ];
  return [
    ...(isRoot ? [] : withoutRoot),
    `The main suite has ${rest.length} more files. To run them: npm test -- --rest`,
  ];
}
