/** Canonical JSON, for hashing and comparing plain data. */
import { Sha256 } from '@aws-crypto/sha256-js';
import { isRecord } from './unknown-values.ts';

/** JSON with sorted keys and without `undefined`, so that equal data gives equal text. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_key, item: unknown) =>
    isRecord(item)
      ? Object.fromEntries(Object.entries(item).toSorted(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)))
      : item,
  );
}

/** SHA-256 in lower-case hexadecimal. In plain JavaScript, since workflows run without Node's crypto. */
export function sha256Hex(text: string): string {
  const hash = new Sha256();
  hash.update(text);
  return Array.from(hash.digestSync(), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** True if two values are equal as JSON, regardless of key order. */
export const isEqualJson = (a: unknown, b: unknown): boolean =>
  a === undefined || b === undefined ? a === b : canonicalJson(a) === canonicalJson(b);
