import type { Measurement } from './measurement.ts';

export interface BenchOptions {
  /** Number of repetitions of each measurement. */
  readonly repeat: number;
  readonly say: (line: string) => void;
}

export interface Bench {
  readonly name: string;
  /** One line, printed when the benchmark starts. The full method is in `sections.ts`. */
  readonly what: string;
  readonly run: (options: BenchOptions) => Promise<readonly Measurement[]>;
}
