/** The results of a benchmark: named values, each sampled once or more. */

export type Unit =
  's' | 'ms' | 'MiB' | 'KiB' | 'calls' | 'events' | 'resources' | 'operations' | 'per s' | 'times';

export interface Measurement {
  readonly name: string;
  readonly unit: Unit;
  /** The samples, in the order in which they were taken. */
  readonly values: readonly number[];
  /** The largest acceptable median. */
  readonly target?: number;
  /** The smallest acceptable median. */
  readonly minimum?: number;
  /** The name of a measurement in the same group to compare with. Ratios are less noisy than absolute times. */
  readonly baseline?: string;
  /** The scenario that the measurement belongs to, such as `CreateZone`. */
  readonly group?: string;
}

/** The result of one run of a benchmark. */
export interface BenchResult {
  readonly bench: string;
  readonly what: string;
  readonly startedAt: string;
  readonly seconds: number;
  /** The release that was in development. */
  readonly release: string;
  readonly computer: Computer;
  /** One-minute load averages just before and after the run. */
  readonly load: { readonly before: number; readonly after: number };
  readonly measurements: readonly Measurement[];
}

export interface Computer {
  readonly processor: string;
  readonly cores: number;
  readonly memoryGiB: number;
  readonly node: string;
}

/** With an even number of values, the median is the mean of the two middle ones. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const at = (index: number): number => sorted[index] ?? Number.NaN;
  const middle = (sorted.length - 1) / 2;
  return (at(Math.floor(middle)) + at(Math.ceil(middle))) / 2;
}

/** Identifies a measurement within its benchmark. */
export const measurementKey = ({ group, name }: Pick<Measurement, 'group' | 'name'>): string =>
  group === undefined ? name : `${group}/${name}`;

const COUNTS: readonly Unit[] = ['calls', 'events', 'resources', 'operations'];

/** Formats a count as a whole number, and any other value with its unit and up to three significant digits. */
export function formatValue(value: number, unit: Unit): string {
  const whole = Math.round(value).toLocaleString('en');
  if (COUNTS.includes(unit)) return whole;
  return `${value >= 100 ? whole : value.toFixed(value >= 10 ? 1 : 2)} ${unit}`;
}

/** Collects samples by group and name, in order of first occurrence. */
export class Measurements {
  readonly #all = new Map<string, Measurement & { readonly values: number[] }>();

  add(name: string, value: number, about: Omit<Measurement, 'name' | 'values'>): void {
    const key = measurementKey({ name, ...about });
    const known = this.#all.get(key);
    if (known) known.values.push(value);
    else this.#all.set(key, { name, ...about, values: [value] });
  }

  /** Runs `body`, records its duration in seconds and returns its result. */
  async time<T>(name: string, body: () => Promise<T>, about: Partial<Measurement> = {}): Promise<T> {
    const began = performance.now();
    const result = await body();
    this.add(name, (performance.now() - began) / 1000, { unit: 's', ...about });
    return result;
  }

  all(): readonly Measurement[] {
    return [...this.#all.values()];
  }
}
