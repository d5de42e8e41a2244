/** The latest result of each test file on this computer, which `--resume`, `--budget` and sampling build on. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { artifactPath } from './artifacts.ts';
import type { FileResult } from './run-file.ts';

export interface LastRun extends Omit<FileResult, 'failures' | 'firstFailures' | 'output'> {
  readonly at: string;
  readonly commit: string | null;
  readonly seed: string;
  readonly isExhaustive: boolean;
  /** The hash of the file's inputs at that time. */
  readonly inputs: string;
}

/** By the path of the test file. */
export type History = Readonly<Record<string, LastRun>>;

export function readHistory(root: string): History {
  const path = artifactPath('history.json', root);
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as History) : {};
}

export function addToHistory(root: string, file: string, run: LastRun): void {
  const path = artifactPath('history.json', root);
  writeFileSync(
    `${path}.${process.pid}`,
    JSON.stringify({ ...readHistory(root), [file]: run }, undefined, 1),
  );
  renameSync(`${path}.${process.pid}`, path);
}

/** The next seed after a pass, so that sampled cases rotate, and the same after a failure, so that it is repeated. */
export const nextSeed = ({ seed, failed }: LastRun): string => (failed > 0 ? seed : String(Number(seed) + 1));
