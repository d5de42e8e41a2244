/** Finds test files, and decides in which stage each of them runs. */
import { globSync } from 'node:fs';
import { join, sep } from 'node:path';
import { GATE_FILES } from './gate-files.ts';

/**
 * The stages of a run, in order. Unit tests run in parallel and all others one at a time. The sandbox is taken down
 * after each stage, so that its machines do not slow down the next one; baked images are kept.
 */
export const STAGES = Object.keys(GATE_FILES) as Stage[];
export type Stage = keyof typeof GATE_FILES;

export const isStory = (stage: Stage): boolean => stage.startsWith('story: ');

export interface TestFile {
  /** Relative to the checkout, with forward slashes. */
  readonly path: string;
  readonly stage: Stage;
  /** Estimated minutes of a file that is listed for the gate. Absent for the files of the main suite. */
  readonly gateMinutes?: number;
}

/** The stage of a file that is not listed for the gate: the first match, or else `unit`. Also the order in a stage. */
const STAGE_BY_PATH: readonly (readonly [RegExp, Stage])[] = [
  // One process runs the Temporal worker, the pods and the load of five rolls, and falls behind on a shared core.
  [/^test\/services\/bad-releases\.test\.ts$/, 'alone'],
  // Each starts a sandbox of its own.
  [/^test\/system\/(light-)?demo\.test\.ts$/, 'alone'],
  [/^test\/sandbox\/(?!aws-)/, 'sandbox'],
  [/^test\/faults\//, 'sandbox'],
  [/^test\/system\//, 'sandbox'],
  [/^test\/zone\//, 'shared zone'],
];

const LISTED: readonly TestFile[] = STAGES.flatMap((stage) =>
  Object.entries<number>(GATE_FILES[stage]).map(([path, gateMinutes]) => ({ path, stage, gateMinutes })),
);

/** Every `*.test.ts` under `<root>/test`, in the order in which they run. */
export function findTests(root: string): TestFile[] {
  const paths = globSync('test/**/*.test.ts', { cwd: root }).map((path) => path.split(sep).join('/'));
  const rank = (path: string): number => STAGE_BY_PATH.findIndex(([pattern]) => pattern.test(path));
  const unlisted = paths
    .filter((path) => !LISTED.some((file) => file.path === path))
    .toSorted((a, b) => rank(a) - rank(b) || a.localeCompare(b))
    .map((path): TestFile => ({ path, stage: STAGE_BY_PATH[rank(path)]?.[1] ?? 'unit' }));
  const files = [...unlisted, ...LISTED.filter(({ path }) => paths.includes(path))];
  return STAGES.flatMap((stage) => files.filter((file) => file.stage === stage));
}

export const absolute = (root: string, file: TestFile): string => join(root, file.path);
