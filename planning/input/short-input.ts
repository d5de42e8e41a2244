/** Converts the keys of a short input. `what` names the input in error messages. */
import { InvalidInput } from '../../domain/errors.ts';
import { parsePositiveDurationMs } from './duration.ts';
import type { UserDocument } from './yaml-file.ts';

/** Converts a duration such as `10m` to milliseconds. */
export function durationMs<K extends string>(
  input: { readonly [key in K]?: string | undefined },
  key: K,
  what: string,
  toMs: (text: string) => number | undefined = parsePositiveDurationMs,
): number | undefined {
  const text = input[key];
  if (text === undefined) return undefined;
  const value = toMs(text);
  if (value === undefined) throw invalidKey(what, key, text, 'a duration, e.g. "30s", "10m" or "2h"');
  return value;
}

type DocumentKey = 'spec' | 'services';
type DocumentFields = { readonly file?: string | undefined } & {
  readonly [key in DocumentKey]?: object | undefined;
};

/** The document that an input names with `file`, or carries under `key`. */
export function documentOf(input: DocumentFields, key: DocumentKey, what: string): UserDocument | undefined {
  refuseTogether(input, [key, 'file'], what);
  const contents = input[key];
  return contents === undefined ? input.file : { name: `"${key}" in ${what}`, contents };
}

export function requireDocument(input: DocumentFields, key: DocumentKey, what: string): UserDocument {
  const document = documentOf(input, key, what);
  if (document !== undefined) return document;
  throw invalidKey(what, key, undefined, `the contents of a ${key === 'spec' ? 'zone' : 'services'} file`);
}

/** Throws if more than one of the keys is set. */
export function refuseTogether<I extends object>(
  input: I,
  keys: readonly (keyof I & string)[],
  what: string,
): void {
  const [first, second] = keys.filter((key) => input[key] !== undefined && input[key] !== false);
  if (second === undefined) return;
  // A document can be long, and can hold credentials that have not been checked yet.
  const value = typeof input[second] === 'object' ? '…' : input[second];
  throw invalidKey(what, second, value, `either "${first}" or "${second}", not both`);
}

export const invalidKey = (what: string, path: string, value: unknown, expected: string): InvalidInput =>
  new InvalidInput(what, [{ path, value, expected }]);

type Defined<O> = { [K in keyof O]?: Exclude<O[K], undefined> };

/** Leaves out the keys whose value is undefined. */
export const defined = <O extends object>(options: O): Defined<O> =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Defined<O>;
