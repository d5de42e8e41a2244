/** Describes the computer that a benchmark runs on. */
import { availableParallelism, cpus, loadavg, totalmem } from 'node:os';
import type { Computer } from './measurement.ts';

export const thisComputer = (): Computer => ({
  processor: cpus()[0]?.model.trim() ?? 'unknown',
  cores: availableParallelism(),
  memoryGiB: Math.round(totalmem() / 2 ** 30),
  node: process.versions.node,
});

export const loadAverage = (): number => Math.round((loadavg()[0] ?? 0) * 100) / 100;
