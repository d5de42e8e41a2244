/** Chooses kill points, modes and rows from the seed of the test run, so that the same seed repeats the same choices. */
import { createHash } from 'node:crypto';

/** The test runner gives each file its seed; `--seed` sets it. */
export const seed =
  /^--seed=(\d+)$/.exec(process.argv[2] ?? '')?.[1] ??
  process.env['ZONEWRIGHT_SEED'] ??
  String(Date.now() % 100_000);

/** True with `npm run gate -- --exhaustive`: tests run every case instead of a sample. */
export const isExhaustive = process.env['ZONEWRIGHT_EXHAUSTIVE'] === '1';

/** A number in [0, 1) that depends only on `words`. */
function drawn(...words: readonly unknown[]): number {
  const digest = createHash('sha256').update(JSON.stringify(words));
  return digest.digest().readUInt32BE() / 2 ** 32;
}

/** `count` numbers from `first` to `last`, one from each of `count` equal ranges. */
export function drawPoints(name: string, count: number, first: number, last: number): number[] {
  const stretch = (last - first + 1) / count;
  return Array.from({ length: count }, (_, n) => Math.floor(first + (n + drawn(seed, name, n)) * stretch));
}

/** `count` of `choices` in their original order. Consecutive turns go through all of them before they repeat one. */
export function sampleAt<T>(turn: number, name: string, choices: readonly T[], count: number): readonly T[] {
  const shuffled = [...choices.keys()].toSorted((a, b) => drawn(name, a) - drawn(name, b));
  const chosen = Array.from({ length: count }, (_, n) => shuffled[(turn * count + n) % choices.length]);
  return choices.filter((_, index) => chosen.includes(index));
}

/** One of `choices`. */
export const sampled = <T>(name: string, choices: readonly T[]): T | undefined =>
  sampleAt(Number(seed), name, choices, 1)[0];

/** `count` of `choices`, or all of them in an exhaustive run. Do not nest samples: some combinations would never come up. */
export const sample = <T>(name: string, choices: readonly T[], count: number): readonly T[] =>
  isExhaustive ? choices : sampleAt(Number(seed), name, choices, count);

/** Options for `test()` that report a case outside the sample as skipped. */
export const onlyIfSampled = (isSampled: boolean): { readonly skip: string | false } => ({
  skip: !isSampled && 'not in the sample of this seed; --exhaustive runs it',
});

/** Samples `count` of the named cases, and returns a function that gives each case its options for `test()`. */
export function sampleCases<const Name extends string>(name: string, cases: readonly Name[], count: number) {
  const chosen = sample(name, cases, count);
  return (one: Name) => onlyIfSampled(chosen.includes(one));
}
