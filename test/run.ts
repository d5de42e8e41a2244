/**
 * `npm test`: unit tests side by side, then the tests on machines one after the other, all of them in one
 * sandbox. Of long files it draws some by its seed, as many as there is time left for. Arguments are parts of file
 * names, which then run whatever the seed; `--gate` runs everything that `npm test` only samples.
 *
 * Tests read `ZONEWRIGHT_SEED` (what to sample), `ZONEWRIGHT_GATE=1` (do not sample) and
 * `ZONEWRIGHT_SANDBOX_HOME` (the sandbox that they share; it is taken down here, after the last file).
 */
import { parseArgs } from 'node:util';
import { availableParallelism } from 'node:os';
import { dirname } from 'node:path';
import { findTests } from './runner/files.ts';
import type { TestFile } from './runner/files.ts';
import { noteGate } from './runner/gate-record.ts';
import { byLot, draw, longFiles, roomFor } from './runner/long.ts';
import { add, lastLine, NOTHING } from './runner/report.ts';
import type { Totals } from './runner/report.ts';
import type { FileResult } from './runner/run-file.ts';
import { runFiles } from './runner/run-files.ts';
import { toolchainStep } from './runner/step.ts';
import { withSharedSandbox } from './runner/shared-sandbox.ts';
import { LAST_ONE, slowFiles } from './runner/slow.ts';

const MINUTE = 60_000;
/** Unit tests at the same time: one more than there are processors, since many of them wait for intervals. */
const SIDE_BY_SIDE = availableParallelism() + 1;
const FAILURE: Totals = { passed: 0, failed: 1, skipped: 0 };
const root = dirname(import.meta.dirname);
const print = (text: string): void => console.log(text);
const UNIT = { root, concurrency: SIDE_BY_SIDE, limitMs: 10 * MINUTE, print };

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    options: {
      gate: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
      seed: { type: 'string' },
    },
    allowPositionals: true,
  });
  const seed = values.seed ?? process.env['ZONEWRIGHT_SEED'] ?? String(Math.floor(Math.random() * 2 ** 31));
  process.env['ZONEWRIGHT_SEED'] = seed;
  if (values.gate) process.env['ZONEWRIGHT_GATE'] = '1';
  print(`seed ${seed}${values.gate ? ', gate: nothing is sampled' : ''}`);

  const found = findTests(root, positionals);
  // Long ones wait until it is known how much time there is, unless they were asked for by name.
  const isUnit = (file: TestFile): boolean =>
    file.kind === 'unit' && (!isLong(file) || (positionals.length > 0 && !values.gate));
  // Files that are asked for by name run, however long they are.
  const all = values.gate || positionals.length > 0;
  const slow = all || values.all ? [] : found.filter(({ path }) => slowFiles.includes(path));
  const unit = found.filter((file) => isUnit(file) && !slow.includes(file));
  const began = Date.now();
  const spent = (): number => (Date.now() - began) / MINUTE;
  let totals: Totals = NOTHING;
  if (found.length > 0 && !(await toolchainStep(root, print))) totals = add(totals, FAILURE);
  const obtaining = spent();
  totals = add(totals, await runFiles(unit, UNIT));
  const inTurn = found.filter((file) => !isUnit(file));
  const room = () => (all ? Infinity : roomFor(spent(), obtaining, process.env['CI'] !== undefined));
  if (inTurn.length > 0) totals = add(totals, await runInTurn(inTurn, { seed, gate: values.gate, room }));
  const isLate = () => room() < LAST_ONE;
  totals = add(totals, await runFiles(byLot(slow, seed), { ...UNIT, isLate }));
  if (totals.skipped > 0) print(`${totals.skipped} skipped`);
  if (totals.passed + totals.failed === 0) print(`No test matches ${JSON.stringify(positionals)}`);
  print(lastLine(totals));
  return totals.failed > 0 || totals.passed === 0 ? 1 : 0;
}

const isLong = ({ path }: TestFile): boolean => longFiles.includes(path);

interface Sample {
  readonly seed: string;
  readonly gate: boolean;
  /** Minutes that are left for long files. */
  readonly room: () => number;
}

/** Those that always run first: by then it is known how much time the others may take. */
function runInTurn(files: readonly TestFile[], { seed, gate, room }: Sample): Promise<Totals> {
  const options = {
    ...{ root, concurrency: 1, print, limitMs: (gate ? 240 : 40) * MINUTE },
    onTest: gate ? print : undefined,
    onResult: (path: string, result: FileResult) => (gate ? noteGate(root, path, result, seed) : undefined),
  };
  return withSharedSandbox(root, print, async () => {
    const short = await runFiles(
      files.filter((file) => !isLong(file)),
      options,
    );
    // The rest is for slow files, which test more in the same time.
    const { drawn, left } = draw(files.filter(isLong), seed, room() / 3);
    if (left.length > 0) print(`left to other seeds and to the gate: ${left.join(', ')}`);
    return add(short, await runFiles(drawn, options));
  });
}

process.exit(await main());
