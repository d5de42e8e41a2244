/** Formats test results: one line per file, with details only for failures. */
import { inspect } from 'node:util';
import type { TestFile } from './files.ts';
import { FileError } from './run-file.ts';
import type { Failure, FileResult } from './run-file.ts';

/** The totals of a run, which are printed on its last line. */
export interface Totals {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

export const ZERO_TOTALS: Totals = { passed: 0, failed: 0, skipped: 0 };

/** Longer output of a failed file is cut in the middle, because its start and end are the most useful. */
const OUTPUT_LINES = 120;

const SLOWEST_FILES = 20;

export function addTotals(totals: Totals, more: Totals): Totals {
  return {
    passed: totals.passed + more.passed,
    failed: totals.failed + more.failed,
    skipped: totals.skipped + more.skipped,
  };
}

/** The exact last line of `npm run check`, `npm test` and `.ci/run`. */
export const formatTotals = (totals: Totals): string => `${totals.passed} passed, ${totals.failed} failed`;

export function fileLine(path: string, result: FileResult): string {
  const counts = [`${result.passed} passed`];
  if (result.failed > 0) counts.push(`${result.failed} failed`);
  if (result.skipped > 0) counts.push(`${result.skipped} skipped`);
  return stepLine(result.failed === 0, path, result.ms, counts.join(', '));
}

/** Formats the summary of a run: the slowest files, the skipped tests by reason, the flaky files and the failed files. */
export function summaryLines(results: ReadonlyMap<string, FileResult>): string[] {
  const files = [...results].map(([path, result]) => ({ path, ...result }));
  const slowest = files
    .filter(({ ms }) => ms > 0)
    .toSorted((a, b) => b.ms - a.ms)
    .slice(0, SLOWEST_FILES)
    .map(({ path, ms }) => `${(ms / 1_000).toFixed(1).padStart(8)} s  ${path}`);
  const skips = files.flatMap(({ path, skips: all }) => all.map((skip) => ({ path, ...skip })));
  const skipped = [...Map.groupBy(skips, ({ reason }) => reason)].flatMap(([reason, tests]) => [
    indent(reason),
    ...tests.map(({ path, name }) => `    ${path}: ${name}`),
  ]);
  // CI systems often keep only the end of a log, so the summary repeats how each file first failed.
  const withFirstFailure = (path: string, failures: readonly Failure[] = []) =>
    failures
      .slice(0, 1)
      .flatMap(({ name, error }) => [`  ${path}`, `    ${name}: ${describe(error).split('\n', 1)[0]}`]);
  const flaky = files.flatMap(({ path, firstFailures }) => withFirstFailure(path, firstFailures));
  const failed = files.flatMap(({ path, failures }) => withFirstFailure(path, failures));
  const section = (title: string, lines: readonly string[]) =>
    lines.length > 0 ? ['', title, ...lines] : [];
  return [
    ...section('Slowest files:', slowest),
    ...section(`${skips.length} skipped:`, skipped),
    ...section('Flaky files, which passed only when repeated alone:', flaky),
    ...section('Failed files:', failed),
    '',
  ];
}

/** Formats `--plan`: the files by stage, with the estimated minutes of gate files. */
export function planLines(files: readonly TestFile[], parallelUnitTests: number): string[] {
  const lines: string[] = [];
  let total = 0;
  for (const [stage, inStage] of Map.groupBy(files, (file) => file.stage)) {
    const parallel = stage === 'unit' ? parallelUnitTests : 1;
    const each = inStage.map(({ gateMinutes = 0 }) => gateMinutes);
    const minutes = Math.max(...each, each.reduce((sum, one) => sum + one) / parallel);
    total += minutes;
    const estimate = minutes > 0 ? `, about ${Math.ceil(minutes)} minutes` : '';
    lines.push(`${stage}: ${inStage.length} files, ${parallel} at a time${estimate}`);
    for (const { path, gateMinutes } of inStage)
      lines.push(`${(gateMinutes?.toFixed(1) ?? '').padStart(6)}  ${path}`);
  }
  const estimated = files.filter(({ gateMinutes }) => gateMinutes !== undefined).length;
  const estimate = `; an estimated ${Math.ceil(total)} minutes on two idle cores for the ${estimated} gate files`;
  return [...lines, `${files.length} files${estimated > 0 ? estimate : ''}`];
}

/** Formats a finished step as one line: outcome, name, details and duration. */
export function stepLine(good: boolean, name: string, ms: number, detail = ''): string {
  return `${good ? 'ok  ' : 'FAIL'} ${name}${detail === '' ? '' : `  ${detail}`}  ${Math.round(ms)} ms`;
}

export function failureLines(path: string, result: FileResult): string {
  const texts = result.failures.map(({ error }) => describe(error));
  const lines = result.failures.map(({ name, line }, at) => {
    const text = texts[at] ?? '';
    // A broken hook fails every test with the same error, so print it only once.
    const details = texts.indexOf(text) < at ? 'the same as above' : text;
    return `\n${path}${line === undefined ? '' : `:${line}`}\n${name}\n${indent(details)}`;
  });
  const output = result.output.trim();
  if (output !== '') lines.push(`\nOutput of ${path}:\n${indent(truncateMiddle(output))}`);
  return lines.join('\n');
}

function describe(error: unknown): string {
  if (error instanceof FileError) return error.message;
  const text = typeof error === 'string' ? error : inspect(error, { depth: 6, breakLength: 110 });
  return text.replaceAll(/^ +at .*\(node:internal\/.*\n?/gm, '');
}

const indent = (text: string): string => text.replaceAll(/^/gm, '  ');

export function truncateMiddle(text: string, keep = OUTPUT_LINES): string {
  const lines = text.split('\n');
  if (lines.length <= keep) return text;
  const half = Math.floor(keep / 2);
  const cut = lines.length - 2 * half;
  return [...lines.slice(0, half), `... ${cut} lines left out ...`, ...lines.slice(-half)].join('\n');
}
