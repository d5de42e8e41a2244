/** The state of one test run: which files are left, their seeds, and the results so far. */
import { existsSync, readFileSync } from 'node:fs';
import { artifactPath, readCheckout, writeResults, type RunRecord } from './artifacts.ts';
import type { TestFile } from './files.ts';
import { addToHistory, nextSeed, readHistory, type History } from './history.ts';
import { hashInputs, inputsOf } from './inputs.ts';
import type { Options } from './options.ts';
import { skippedFile, type FileResult } from './run-file.ts';
import { fitIntoBudget, type Batch, type Standing } from './schedule.ts';
import { noteGateResult, readGatePasses } from './gate-passes.ts';
import { changedSince, timeOfCommit, upstreamCommit } from './git.ts';

export class TestRun {
  readonly results = new Map<string, FileResult>();
  readonly resultsFile: string;
  readonly record: RunRecord;
  readonly #root: string;
  readonly #options: Options;
  readonly #files: readonly TestFile[];
  readonly #history: History;
  /** Hashed at the start, so that an edit during the run does not count as tested. */
  readonly #inputs: ReadonlyMap<string, string>;

  constructor(root: string, options: Options, files: readonly TestFile[]) {
    this.#root = root;
    this.#options = options;
    this.#files = files;
    this.#history = readHistory(root);
    this.#inputs = new Map(files.map(({ path }) => [path, hashInputs(root, path)]));
    this.resultsFile = artifactPath(options.resultsName, root);
    const { suite, filters, seed = String(Math.floor(Math.random() * 2 ** 31)) } = options;
    const fresh = {
      suite,
      seed,
      filters,
      ...readCheckout(root),
      startedAt: new Date().toISOString(),
      finishedAt: null,
    };
    this.record = options.resume ? this.#resume(fresh) : fresh;
  }

  /** Takes over each pass since the earlier run began, unless the file's inputs have changed. */
  #resume(fresh: RunRecord): RunRecord {
    if (!existsSync(this.resultsFile))
      throw new Error(`Cannot resume: expected the results of an earlier run in "${this.resultsFile}"`);
    const { startedAt, seed } = JSON.parse(readFileSync(this.resultsFile, 'utf8')) as RunRecord;
    const commits = new Set<string>();
    for (const { path } of this.#files) {
      const last = this.#history[path];
      if (!last || last.at < startedAt || last.failed > 0 || last.inputs !== this.#inputs.get(path)) continue;
      if (fresh.suite === 'exhaustive' && !last.isExhaustive) continue;
      this.results.set(path, { ...last, failures: [], output: '' });
      if (last.commit !== null && last.commit !== fresh.commit) commits.add(last.commit);
    }
    return { ...fresh, startedAt, seed: this.#options.seed ?? seed, earlierCommits: [...commits] };
  }

  pending(): TestFile[] {
    return this.#files.filter(({ path }) => !this.results.has(path));
  }

  batches(): Batch[] {
    const { budget } = this.#options;
    if (budget === Infinity) return [{ files: this.pending() }];
    return fitIntoBudget(this.pending(), budget, this.#standings());
  }

  /** The last run on this computer counts, unless the repository records a later pass. */
  #standings(): (file: TestFile) => Standing {
    const root = this.#root;
    const passes = readGatePasses(this.#root);
    const upstream = upstreamCommit(root);
    const commits = new Map(
      [...new Set([upstream, ...Object.values(passes).filter(Boolean)])].map((commit) => [
        commit,
        { at: timeOfCommit(root, commit), changed: changedSince(root, commit) },
      ]),
    );
    return ({ path }) => {
      const local = this.#history[path];
      const pass = commits.get(passes[path]);
      const at = pass?.at ?? '';
      if (local && local.at > at)
        return {
          at: local.at,
          hasFailed: local.failed > 0,
          isTouched: local.inputs !== this.#inputs.get(path),
        };
      const { changed } = at === '' ? commits.get(upstream) : pass;
      return { at, hasFailed: false, isTouched: inputsOf(root, path).some((one) => changed.has(one)) };
    };
  }

  readonly seedOf = (path: string): string => {
    const last = this.#history[path];
    return this.#options.seed ?? (last ? nextSeed(last) : this.record.seed);
  };

  /** @param reasons by the path of each file that cannot run here */
  skip(reasons: ReadonlyMap<string, string>): void {
    for (const [path, reason] of reasons) this.results.set(path, skippedFile(reason));
    writeResults(this.resultsFile, this.record, this.results);
  }

  readonly add = (path: string, result: FileResult, seed = this.seedOf(path)): void => {
    this.results.set(path, result);
    writeResults(this.resultsFile, this.record, this.results);
    this.#noteInRepository(path, result);
    const { failures: _failures, firstFailures: _firstFailures, output: _output, ...counts } = result;
    if (counts.passed + counts.failed === 0) return;
    addToHistory(this.#root, path, {
      ...counts,
      at: new Date().toISOString(),
      commit: this.record.commit,
      seed,
      isExhaustive: this.record.suite === 'exhaustive',
      inputs: this.#inputs.get(path) ?? '',
    });
  };

  /** A result counts for a commit only if the working tree was that commit both before and after the file ran. */
  #noteInRepository(path: string, result: FileResult): void {
    const isGateFile = this.#files.some((file) => file.path === path && file.gateMinutes !== undefined);
    const { commit, hasUncommittedChanges } = this.record;
    if (!isGateFile || commit === null || hasUncommittedChanges) return;
    // A game day of chosen rounds is not the whole test.
    if (process.env['ZONEWRIGHT_ROUNDS'] && path.includes('game-day') && result.failed === 0) return;
    const now = readCheckout(this.#root);
    if (now.commit === commit && !now.hasUncommittedChanges) noteGateResult(this.#root, path, commit, result);
  }

  finish(): void {
    const leftOut = this.pending().map(({ path }) => path);
    writeResults(
      this.resultsFile,
      { ...this.record, finishedAt: new Date().toISOString(), leftOut },
      this.results,
    );
  }
}
