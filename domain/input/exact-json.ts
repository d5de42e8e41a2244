/**
 * JSON in which 64-bit integers keep every digit, as they do in Kubernetes. Beyond 2^53 they are `bigint`s. Needs
 * Node's `JSON.rawJSON`.
 */

const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => unknown };

/** A number where that is exact, a `bigint` up to 64 bits, and the nearest floating-point number beyond. */
export function integerOf(value: bigint): number | bigint {
  const nearest = Number(value);
  return Number.isSafeInteger(nearest) || BigInt.asIntN(64, value) !== value ? nearest : value;
}

export function parseExactJson(text: string): unknown {
  // A reviver makes parsing several times slower.
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) => {
    const source = context?.source ?? '';
    return /^-?\d{16,19}$/.test(source) ? integerOf(BigInt(source)) : value;
  });
}

/** Characters that JSON may contain as they are, but that a YAML parser refuses or reads as line breaks. */
const UNSAFE_IN_YAML = /[\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]/g;

/** With sorted keys. Helm and server-side apply read JSON with a YAML parser, and this text means the same to both. */
export function exactJson(value: unknown): string {
  const text = JSON.stringify(value, (_key, item: unknown) => {
    if (typeof item === 'bigint') return rawJSON(String(item));
    if (typeof item !== 'object' || item === null || Array.isArray(item)) return item;
    return Object.fromEntries(Object.entries(item).toSorted(([a], [b]) => (a < b ? -1 : 1)));
  });
  return text.replace(UNSAFE_IN_YAML, (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
