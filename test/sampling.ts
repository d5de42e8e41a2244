/** Chooses kill points, modes and rows from the seed of the test run, so that the same seed repeats the same choices. */
import { createHash } from 'node:crypto';

/** Printed by the test runner; `--seed` sets it. */
export const seed = process.env['ZONEWRIGHT_SEED'] ?? String(Date.now() % 100_000);

/** True with `npm run gate -- --exhaustive`: tests run every case instead of a sample. */
export const isExhaustive = process.env['ZONEWRIGHT_EXHAUSTIVE'] === '1';

/** A number in [0, 1) that depends only on the seed and on `words`. */
function drawn(...words: readonly unknown[]): number {
  const digest = createHash('sha256').update(JSON.stringify([seed, ...words]));
  return digest.digest().readUInt32BE() / 2 ** 32;
}

/** `count` numbers from `first` to `last`, one from each of `count` equal ranges. */
export function drawPoints(name: string, count: number, first: number, last: number): number[] {
  const stretch = (last - first + 1) / count;
  return Array.from({ length: count }, (_, n) => Math.floor(first + (n + drawn(name, n)) * stretch));
}

/** One of `choices`. Different names choose independently. */
export const sampled = <T>(name: string, choices: readonly T[]): T | undefined =>
  choices[Math.floor(drawn('sampled', name) * choices.length)];

/** `count` of `choices` in their original order, or all of them in an exhaustive run. */
export function sample<T>(name: string, choices: readonly T[], count: number): readonly T[] {
  if (isExhaustive) return choices;
  const shuffled = [...choices.keys()].toSorted((a, b) => drawn(name, a) - drawn(name, b));
  const chosen = new Set(shuffled.slice(0, count));
  return choices.filter((_, index) => chosen.has(index));
}

/** Options for `test()` that report a case outside the sample as skipped. */
export const onlyIfSampled = (isSampled: boolean): { readonly skip: string | false } => ({
  skip: !isSampled && 'not in the sample of this seed; --exhaustive runs it',
});

/** Samples `count` of the named cases, and returns a function that gives each case its options for `test()`. */
export function sampleCases<const Name extends string>(name: string, cases: readonly Name[], count: number) {
  const chosen = sample(name, cases, count);
  return (one: Name) => onlyIfSampled(chosen.includes(one));
}
