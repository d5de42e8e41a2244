/**
 * JSON in which 64-bit integers keep every digit, as they do in Kubernetes. Beyond 2^53 they are `bigint`s. Needs
 * Node's `JSON.rawJSON`.
 */

const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => unknown };

/** Converts an integer to a number if that is exact or if it exceeds 64 bits; otherwise keeps the `bigint`. */
export function toNumberOrBigint(value: bigint): number | bigint {
  const nearest = Number(value);
  return Number.isSafeInteger(nearest) || BigInt.asIntN(64, value) !== value ? nearest : value;
}

export function parseExactJson(text: string): unknown {
  // Skip the reviver if the text has no long integer, because a reviver makes parsing several times slower.
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) => {
    const source = context?.source ?? '';
    return /^-?\d{16,19}$/.test(source) ? toNumberOrBigint(BigInt(source)) : value;
  });
}

/** Characters that JSON may contain as they are, but that a YAML parser refuses or reads as line breaks. */
const UNSAFE_IN_YAML = /[\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]/g;

/** Serializes to JSON with sorted keys, escaped so that the YAML parsers of Helm and server-side apply read it too. */
export function stringifyExactJson(value: unknown): string {
  const text = JSON.stringify(value, (_key, item: unknown) => {
    if (typeof item === 'bigint') return rawJSON(String(item));
    if (typeof item !== 'object' || item === null || Array.isArray(item)) return item;
    return Object.fromEntries(Object.entries(item).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  });
  return text.replace(UNSAFE_IN_YAML, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
