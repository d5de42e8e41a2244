/**
 * The ordinary ways to write a value in a file, decided by what the schema expects at its place; docs/files.md lists
 * them. The schemas themselves stay strict, because they also read workflow inputs and stored documents.
 */
import { z } from 'zod';
import { unwrapSchema } from './known-keys.ts';

type Schema = z.core.$ZodType;

/** Schemas of a zone's number, for which a file may give the zone's name. */
export const zoneNumbers = z.registry<{ readonly isZoneNumber: true }>();

/** No leading zeros: "010" could mean eight or ten. */
export const QUOTED_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?$/;
export const ZONE_NAME = /^zone(\d\d)$/;

/** Optional sections whose subject exists without them, so that `false` would promise what does not happen. */
const NEVER_OFF = new Set(['health', 'strategy', 'rootVolume', 'etcdVolume', 'source']);

const sourceTexts = new WeakMap<object, Map<PropertyKey, string>>();

/** Remembers how a value of a list or map was written, for messages: `1.50`, `0x1F`, `~`. */
export function keepSourceText(holder: object, key: PropertyKey, source: string): void {
  sourceTexts.set(holder, (sourceTexts.get(holder) ?? new Map<PropertyKey, string>()).set(key, source));
}

/** Undefined where the value is not from a file, or prints as it was written. */
export const sourceTextOf = (holder: unknown, key: PropertyKey): string | undefined =>
  sourceTexts.get(holder as object)?.get(key);

const expects = (schemas: readonly Schema[], ...types: readonly string[]): boolean =>
  schemas.flatMap(unwrapSchema).some(({ _zod: { def } }) => types.includes(def.type));

const parsedBy = (schemas: readonly Schema[], value: unknown): { readonly data: unknown } | undefined =>
  schemas.map((schema) => z.safeParse(schema, value)).find(({ success }) => success) as { data: unknown };

/** The default of a field; undefined where the field is required. */
function whenLeftOut(schemas: readonly Schema[]): { readonly data: unknown } | undefined {
  const optional = schemas.find(({ _zod }) => _zod.optin !== undefined);
  return optional && { data: z.safeParse(optional, undefined).data };
}

/**
 * The value of a scalar at a place where one of `schemas` is expected.
 *
 * @param value the value that YAML parsed
 * @param source its text in the file, without quotes
 */
export function scalarFor(schemas: readonly Schema[], value: unknown, source: string): unknown {
  if (typeof value === 'string') return fromText(schemas, value);
  if (value === null || !expects(schemas, 'string')) return value;
  if (!expects(schemas, 'number', 'boolean', 'literal')) return source;
  // Both are possible. A schema that turns the number into text wants the text.
  const parsed = parsedBy(schemas, value);
  if (parsed !== undefined && typeof parsed.data !== 'string') return value;
  return parsedBy(schemas, source) === undefined ? value : source;
}

function fromText(schemas: readonly Schema[], text: string): unknown {
  const meant = otherMeaning(schemas, text);
  if (meant === undefined || parsedBy(schemas, text) !== undefined) return text;
  // A number that is out of range is refused for its range, not for its quotes.
  const isNumber = typeof meant === 'number' && expects(schemas, 'number') && !expects(schemas, 'string');
  return isNumber || parsedBy(schemas, meant) !== undefined ? meant : text;
}

function otherMeaning(schemas: readonly Schema[], text: string): number | boolean | undefined {
  if (text === 'true' || text === 'false') return text === 'true';
  if (QUOTED_NUMBER.test(text)) return Number(text);
  const [, index] = ZONE_NAME.exec(text) ?? [];
  return index !== undefined && schemas.some(isZoneNumber) ? Number(index) : undefined;
}

export const isZoneNumber = (schema: Schema): boolean =>
  unwrapSchema(schema).some((one) => zoneNumbers.get(one)?.isZoneNumber);

/** The value of a map's key, or `undefined` where an empty section or `false` means the same as leaving the key out. */
export function fieldFor(schemas: readonly Schema[], key: string, value: unknown): unknown {
  if (value === null) return emptySection(schemas);
  const isOff = (value === false || value === 'false') && canBeOff(schemas, key);
  return isOff && parsedBy(schemas, value) === undefined ? undefined : value;
}

/** What a key without a value stands for: `undefined` for leaving it out, `null` where that is not clear. */
export function emptySection(schemas: readonly Schema[]): unknown {
  if (!expects(schemas, 'object', 'record', 'array') || parsedBy(schemas, null) !== undefined) return null;
  const absent = whenLeftOut(schemas);
  if (absent === undefined) return expects(schemas, 'array') && parsedBy(schemas, []) ? [] : null;
  // A list whose entries are all commented out could mean its default entries or none.
  return Array.isArray(absent.data) && absent.data.length > 0 ? null : undefined;
}

/** True for an option that is off unless it is given. */
export function canBeOff(schemas: readonly Schema[], key: string): boolean {
  if (NEVER_OFF.has(key) || !expects(schemas, 'object', 'record', 'literal')) return false;
  const absent = whenLeftOut(schemas);
  return absent !== undefined && absent.data === undefined;
}
