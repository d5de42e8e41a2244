import { canonicalJson } from './hash.ts';

/** True if two values are equal as JSON, regardless of key order. */
export const isEqualJson = (a: unknown, b: unknown): boolean =>
  a === undefined || b === undefined ? a === b : canonicalJson(a) === canonicalJson(b);
