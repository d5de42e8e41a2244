/** The histories that the decision tables and the tests of the watches leave on a Temporal server, for a release or this checkout. */
import protos from '@temporalio/proto';
import { execFile } from 'node:child_process';
import { globSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { MINUTE } from '../../../domain/durations.ts';
import { cacheRoot } from '../../../toolchain/cache-folder.ts';
import { cacheFolderOfPackage, ensureCacheFolder } from '../../../toolchain/cache.ts';
import { envVariableForToolPath } from '../../../toolchain/engine.ts';
import { obtainAllTools } from '../../../toolchain/index.ts';
import { RELEASE_COMMITS } from '../../releases/commits.ts';
import { obtainCheckout, type Release } from '../../system/old-checkout.ts';
import { PRESENT, type Recorded } from './histories.ts';

const { History } = protos.temporal.api.history.v1;

export const ROOT = join(import.meta.dirname, '../../..');
const RECORDER = join(import.meta.dirname, 'history-recorder.ts');
/** Raise it when the recorder saves something else, so that cached histories are recorded again. */
const RECORDER_VERSION = '2';

/** These tests run a real watch with stubs for its operations, so only the histories of these types are the product's. */
const WATCH_TESTS: Readonly<Record<string, readonly string[]>> = {
  'test/workflows/watch.test.ts': ['ZoneWatch'],
  'test/workflows/pool-watch.test.ts': ['PoolWatch'],
};

/** These tests run operations as the decision tables do, but without a table. */
const OTHER_TESTS = ['test/workflows/decisions/update-waves.test.ts'];

/** The test files of a checkout whose histories can be recorded, relative to its root. */
export const recordableFiles = (root: string): string[] => [
  ...globSync('test/workflows/decisions/*.test.ts', { cwd: root })
    .filter((file) => readFileSync(join(root, file), 'utf8').includes('decisionTable('))
    .toSorted(),
  ...globSync([...OTHER_TESTS, ...Object.keys(WATCH_TESTS)], { cwd: root }).toSorted(),
];

/** Runs a test file of a release, unless its histories are in the tool cache. */
export async function historiesOfRelease(release: Release, file: string): Promise<Recorded[]> {
  const key = [RELEASE_COMMITS[release], file, RECORDER_VERSION];
  const folder = cacheFolderOfPackage('histories', `${release}-${basename(file, '.test.ts')}`, key);
  const make = async (partial: string): Promise<void> => {
    // With these paths, the release builds no tool itself.
    const tools = Object.entries(await obtainAllTools(['temporal', 'temporal-test-server']));
    await record(await obtainCheckout(release), file, partial, {
      ...Object.fromEntries(tools.map(([tool, path]) => [envVariableForToolPath(tool), path])),
      ZONEWRIGHT_CACHE: join(cacheRoot(), 'releases', release),
    });
  };
  await ensureCacheFolder(folder, { make, onWait: () => {}, signal: undefined });
  return read(folder, release, file);
}

/** Runs a test file of this checkout, or only its tests with these titles. */
export async function historiesOfToday(file: string, titles: readonly string[] = []): Promise<Recorded[]> {
  const folder = mkdtempSync(join(tmpdir(), 'histories-'));
  try {
    await record(ROOT, file, folder, {}, titles);
    return read(folder, PRESENT, file);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function record(
  root: string,
  file: string,
  folder: string,
  variables: object = {},
  titles: readonly string[] = [],
  repeatsLeft = 3,
): Promise<void> {
  const env = {
    ...process.env,
    ...variables,
    NODE_TEST_CONTEXT: undefined,
    ZONEWRIGHT_TABLES_ON_SERVER: '1',
    ZONEWRIGHT_HISTORIES: folder,
  };
  const args = ['--import', RECORDER, '--test-skip-pattern=^sweep of', '--test-reporter=spec'];
  args.push(...titles.map((title) => `--test-name-pattern=^${title.replaceAll(/[^\w ]/g, '.')}$`));
  // A workflow whose task keeps failing never ends.
  args.push(`--test-timeout=${10 * MINUTE}`, file);
  try {
    await promisify(execFile)(process.execPath, args, { cwd: root, env, maxBuffer: Infinity });
  } catch (error) {
    const { stdout, stderr } = error as { stdout: string; stderr: string };
    const stalled = stalledTests(stdout);
    if (stalled.length > 0 && repeatsLeft > 0) {
      for (const path of globSync(join(folder, '*')))
        if (stalled.includes(readSaved(path).title)) rmSync(path);
      return record(root, file, folder, variables, stalled, repeatsLeft - 1);
    }
    const report = stdout.replaceAll(/^ *✔.*\n/gm, '') + stderr;
    throw new Error(`Cannot record ${join(root, file)}: expected its tests to pass\n${report}`);
  }
  // An empty folder would stay in the cache.
  if (readdirSync(folder).length === 0)
    throw new Error(`Cannot record ${join(root, file)}: expected its tests to start a workflow`);
}

/**
 * The titles of the failed tests, if every one of them has stalled. The time-skipping server can lose the workflow task that
 * cancels concurrent activities, and every later task of that workflow then times out.
 */
function stalledTests(report: string): string[] {
  const failures = [...report.matchAll(/^✖ (.*) \([\d.]+ms\)\n +(\w*Error.*)/gm)];
  const haveStalled = failures.every(([, , error]) => error!.endsWith('Workflow execution timed out'));
  const areAllListed = report.includes(`ℹ fail ${failures.length}\n`);
  return haveStalled && areAllListed ? failures.map(([, title]) => title!) : [];
}

const readSaved = (path: string): { title: string; workflowId: string; events: unknown[] } =>
  JSON.parse(gunzipSync(readFileSync(path)).toString());

function read(folder: string, release: string, file: string): Recorded[] {
  return readdirSync(folder)
    .map((name): Recorded => {
      const { title, workflowId, events } = readSaved(join(folder, name));
      const history = History.fromObject({ events });
      const started = history.events[0]?.workflowExecutionStartedEventAttributes;
      const type = started?.workflowType?.name ?? '';
      const runId = started?.originalExecutionRunId ?? '';
      return { release, name: `${type} in "${title}"`, type, workflowId, runId, json: { events }, history };
    })
    .filter(({ type }) => WATCH_TESTS[file]?.includes(type) ?? true);
}
