/** Runs a test file, or a batch of them, in a process of its own and collects the results. */
import { join } from 'node:path';
import { run } from 'node:test';
import type { EventData } from 'node:test';
import { killProcesses, findProcessTree } from './process-tree.ts';

export interface Failure {
  /** Names of the suites and tests around the failure, outermost first. */
  readonly name: string;
  readonly error: unknown;
  readonly line?: number | undefined;
}

export interface Skip {
  readonly name: string;
  readonly reason: string;
}

export interface FileResult {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly ms: number;
  readonly failures: readonly Failure[];
  /** Present if the file is flaky: it passed only when it was repeated. */
  readonly firstFailures?: readonly Failure[];
  readonly skips: readonly Skip[];
  /** The file's stdout and stderr, interleaved in order of arrival. */
  readonly output: string;
}

/** The result of a file that cannot run on this computer. It counts as one skipped test. */
export const skippedFile = (reason: string): FileResult => ({
  passed: 0,
  failed: 0,
  skipped: 1,
  ms: 0,
  failures: [],
  skips: [{ name: 'all tests', reason }],
  output: '',
});

/** A failure of the whole file. It is printed without a stack trace. */
export class FileError extends Error {}

interface Outcome {
  readonly data: EventData.TestPass | EventData.TestFail;
  readonly failed: boolean;
}

/**
 * Runs the file and reports it as failed when a test fails, when its process crashes, when it has no tests,
 * or when no test finishes for `limitMs` (it is then terminated).
 *
 * @param onProgress called with a line for each finished test and each diagnostic message
 */
export async function runFile(
  path: string,
  limitMs: number,
  onProgress?: (line: string) => void,
  seed?: string,
): Promise<FileResult> {
  const began = performance.now();
  const { outcomes, output } = await runProcess(path, seedArguments(seed), limitMs, onProgress);
  return { ...count(path, outcomes), ms: performance.now() - began, output };
}

/**
 * Runs the files one after another in one process. If that process fails, the file that was running fails, or else the last
 * file. The files that it did not reach have no result.
 */
export async function runBatch(
  batch: { readonly paths: readonly string[]; readonly fixture?: string },
  limitMs: number,
  seed?: string,
): Promise<FileResult[]> {
  const { outcomes, output } = await runProcess(
    BATCH_PROCESS,
    [...seedArguments(seed), JSON.stringify(batch)],
    limitMs,
  );
  const results: FileResult[] = [];
  let own: Outcome[] = [];
  for (const outcome of outcomes) {
    const { name, details } = outcome.data;
    if (name !== batch.paths[results.length]) {
      own.push(outcome);
      continue;
    }
    results.push({ ...count(name, [...own, outcome]), ms: details.duration_ms, output });
    own = [];
  }
  const outside = own.find(({ failed }) => failed);
  if (outside === undefined) return results;
  const at = Math.min(results.length, batch.paths.length - 1);
  const failures = [{ ...crash(outside.data, own.length - 1), name: batch.paths[at] }];
  return [...results.slice(0, at), { passed: 0, failed: 1, skipped: 0, ms: 0, failures, skips: [], output }];
}

const BATCH_PROCESS = join(import.meta.dirname, 'batch-process.ts');
const WITHOUT_PROMISE_HOOKS = join(import.meta.dirname, 'without-promise-hooks.cjs');
const seedArguments = (seed?: string): string[] => (seed === undefined ? [] : [`--seed=${seed}`]);

async function runProcess(
  path: string,
  argv: string[],
  limitMs: number,
  onProgress?: (line: string) => void,
): Promise<{ outcomes: Outcome[]; output: string }> {
  const outcomes: Outcome[] = [];
  let output = '';
  const limit = new AbortController();
  const timer = setTimeout(() => {
    const running = findProcessTree([path, ...argv].join('\0'));
    limit.abort();
    killProcesses(running);
  }, limitMs);
  const execArgv = path === BATCH_PROCESS ? [`--require=${WITHOUT_PROMISE_HOOKS}`] : [];
  const stream = run({ files: [path], argv, execArgv, isolation: 'process', signal: limit.signal });
  stream.on('test:pass', (data) => outcomes.push({ data, failed: false }));
  stream.on('test:fail', (data) => outcomes.push({ data, failed: true }));
  stream.on('test:complete', ({ name, nesting, skip, details: { error, duration_ms: ms } }) => {
    if (!limit.signal.aborted) timer.refresh();
    const why = error ? `: ${String(error.cause).slice(0, 1_500)}` : '';
    if (nesting > 0 && !skip)
      onProgress?.(`  ${error ? 'failed' : 'passed'} in ${Math.round(ms / 1_000)} s: ${name}${why}`);
  });
  stream.on('test:diagnostic', ({ message, nesting }) => nesting > 0 && onProgress?.(`    ${message}`));
  stream.on('test:stdout', ({ message }) => (output += message));
  stream.on('test:stderr', ({ message }) => (output += message));
  // Uncaught errors after the last test arrive as diagnostics of the file; the totals at the end carry no file.
  stream.on('test:diagnostic', ({ message, file }) => (output += file === undefined ? '' : `${message}\n`));
  for await (const _event of stream) void _event;
  clearTimeout(timer);
  return { outcomes, output };
}

/** Counts the results. Node also reports the file itself as a test named by its path, unless all its tests passed. */
function count(path: string, outcomes: readonly Outcome[]): Omit<FileResult, 'ms' | 'output'> {
  const inside = outcomes.filter(({ data }) => data.name !== path);
  const tests = inside.filter(({ data }) => data.details.type !== 'suite');
  // Node does not report the tests of a skipped suite, so the suite stands for them.
  const skipped = inside.filter(({ data }) => data.skip !== undefined || data.todo !== undefined);
  // A suite that failed only because of its subtests is not counted again, but a failed hook is.
  const broken = inside.filter((outcome) => outcome.failed && !skipped.includes(outcome));
  const failures: Failure[] = broken
    .filter(({ data }) => kindOf(data) !== 'subtestsFailed')
    .map(({ data }) => ({ name: fullName(data, inside), error: causeOf(data), line: data.line }));
  const file = outcomes.find(({ data }) => data.name === path);
  if (file?.failed && failures.length === 0) failures.push(crash(file.data, tests.length));
  if (tests.length === 0 && skipped.length === 0 && failures.length === 0) {
    failures.push({ name: path, error: new FileError('The file has no tests') });
  }
  const passed = tests.filter((test) => !test.failed && !skipped.includes(test)).length;
  const skips = skipped.map(({ data }) => {
    const reason = data.skip ?? data.todo;
    return { name: fullName(data, inside), reason: typeof reason === 'string' ? reason : 'no reason given' };
  });
  return { passed, failed: failures.length, skipped: skips.length, failures, skips };
}

function fullName(data: EventData.TestPass | EventData.TestFail, inside: readonly Outcome[]): string {
  const names = [data.name];
  // A suite is reported after its tests, so the next outcome that is nested less deeply is the one around this test.
  let { nesting } = data;
  for (const { data: later } of inside.slice(inside.findIndex((outcome) => outcome.data === data))) {
    if (later.nesting >= nesting) continue;
    names.unshift(later.name);
    ({ nesting } = later);
  }
  return names.join(' > ');
}

function crash(data: EventData.TestPass | EventData.TestFail, tests: number): Failure {
  const what =
    kindOf(data) === 'testAborted'
      ? 'was stopped at its time limit'
      : 'ended with an error outside its tests';
  return {
    name: data.name,
    error: new FileError(`The file ${what} after ${tests} finished tests; its output follows`),
  };
}

/** Returns Node's failure type, such as `testCodeFailure`, `subtestsFailed`, `hookFailed` or `testAborted`. */
function kindOf(data: EventData.TestPass | EventData.TestFail): unknown {
  const error = 'error' in data.details ? data.details.error : undefined;
  return error !== undefined && 'failureType' in error ? error.failureType : undefined;
}

/** Unwraps the error that the test threw from Node's wrapper. */
function causeOf(data: EventData.TestPass | EventData.TestFail): unknown {
  const error = 'error' in data.details ? data.details.error : undefined;
  return error?.cause ?? error;
}
