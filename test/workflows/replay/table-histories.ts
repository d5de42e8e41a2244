/** The histories that the decision tables and the tests of the watches leave on a Temporal server. */
import protos from '@temporalio/proto';
import { execFile } from 'node:child_process';
import { globSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import { MINUTE } from '../../../domain/durations.ts';
import { PRESENT, type Recorded } from './histories.ts';

const { History } = protos.temporal.api.history.v1;

const ROOT = join(import.meta.dirname, '../../..');
const RECORDER = join(import.meta.dirname, 'history-recorder.ts');

/** These tests run a real watch with stubs for its operations, so only the histories of these types are the product's. */
const WATCH_TESTS: Readonly<Record<string, readonly string[]>> = {
  'test/workflows/watch.test.ts': ['ZoneWatch'],
};

/** Runs the tests of a file that have these titles. */
export async function historiesOfTests(file: string, titles: readonly string[]): Promise<Recorded[]> {
  const folder = mkdtempSync(join(tmpdir(), 'histories-'));
  try {
    await record(file, folder, titles);
    return read(folder, file);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function record(
  file: string,
  folder: string,
  titles: readonly string[],
  repeatsLeft = 3,
): Promise<void> {
  const env = {
    ...process.env,
    NODE_TEST_CONTEXT: undefined,
    ZONEWRIGHT_TABLES_ON_SERVER: '1',
    ZONEWRIGHT_HISTORIES: folder,
  };
  const args = ['--import', RECORDER, '--test-skip-pattern=^sweep of', '--test-reporter=spec'];
  args.push(...titles.map((title) => `--test-name-pattern=^${title.replaceAll(/[^\w ]/g, '.')}$`));
  // A workflow whose task keeps failing never ends.
  args.push(`--test-timeout=${10 * MINUTE}`, file);
  try {
    await promisify(execFile)(process.execPath, args, { cwd: ROOT, env, maxBuffer: Infinity });
  } catch (error) {
    const { stdout, stderr } = error as { stdout: string; stderr: string };
    const stalled = stalledTests(stdout);
    if (stalled.length > 0 && repeatsLeft > 0) {
      for (const path of globSync(join(folder, '*')))
        if (stalled.includes(readSaved(path).title)) rmSync(path);
      return record(file, folder, stalled, repeatsLeft - 1);
    }
    const report = stdout.replaceAll(/^ *✔.*\n/gm, '') + stderr;
    throw new Error(`Cannot record ${file}: expected its tests to pass\n${report}`);
  }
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

function read(folder: string, file: string): Recorded[] {
  return readdirSync(folder)
    .map((name): Recorded => {
      const { title, workflowId, events } = readSaved(join(folder, name));
      const history = History.fromObject({ events });
      const started = history.events[0]?.workflowExecutionStartedEventAttributes;
      const type = started?.workflowType?.name ?? '';
      const runId = started?.originalExecutionRunId ?? '';
      return {
        release: PRESENT,
        name: `${type} in "${title}"`,
        type,
        workflowId,
        runId,
        json: { events },
        history,
      };
    })
    .filter(({ type }) => WATCH_TESTS[file]?.includes(type) ?? true);
}
