/**
 * The value under a key that a user chose. `record[key]` would find a function of `Object` under "constructor" or
 * "toString".
 */
export const ownProperty = <T>(record: Readonly<Record<string, T>>, key: string): T | undefined =>
  Object.hasOwn(record, key) ? record[key] : undefined;
