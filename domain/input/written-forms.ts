/**
 * Accepts alternative spellings of values in user files, such as a quoted number, depending on the type that the schema
 * expects; docs/reference/files.md lists them. The schemas stay strict, because they also read workflow inputs and stored data.
 */
import { z } from 'zod';
import { unwrapSchema } from './known-keys.ts';

type Schema = z.core.$ZodType;

/** Another way to write the values of one schema, such as `zone03` for the zone number 3. */
interface WrittenForm {
  /** Converts the form, and returns any other value unchanged. Absent if the enclosing list converts it. */
  readonly read?: (value: unknown) => unknown;
  /** The form as JSON Schemas, for editors. */
  readonly shapes?: readonly z.core.JSONSchema.BaseSchema[];
}

const writtenForms = new WeakMap<object, WrittenForm>();

/** Lets files use another form for a schema. Call it after the schema's last check, because each check makes a new schema. */
export function alsoWrittenAs<S extends Schema>(schema: S, form: WrittenForm): S {
  writtenForms.set(schema._zod.def, form);
  return schema;
}

export const writtenFormsOf = (schemas: readonly Schema[]): WrittenForm[] =>
  schemas.flatMap(unwrapSchema).flatMap(({ _zod }) => writtenForms.get(_zod.def) ?? []);

export const readWrittenForms = (schemas: readonly Schema[], written: unknown): unknown =>
  writtenFormsOf(schemas).reduce((value, { read }) => (read ? read(value) : value), written);

/** Matches a decimal number written as text. Leading zeros are rejected, because "010" could mean eight or ten. */
export const QUOTED_NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?$/;
export const ZONE_NAME = /^zone(\d\d)$/;

/** Optional sections that must not be set to `false`, because what they configure cannot be turned off. */
const NEVER_OFF = new Set(
  'certificates error_threshold etcdVolume health keep rootVolume router source strategy'.split(' '),
);

/** Optional sections that `{}` turns on. Such a key without a value could mean on or off. */
const SWITCHES = new Set(['apiServer', 'canary', 'dataVolume', 'ingress', 'selfReplace', 'spot', 'tls']);

const sourceTexts = new WeakMap<object, Map<PropertyKey, string>>();

/** Remembers how a value of a list or map was written, for messages: `1.50`, `0x1F`, `~`. */
export function rememberYamlSourceText(holder: object, key: PropertyKey, source: string): void {
  sourceTexts.set(holder, (sourceTexts.get(holder) ?? new Map<PropertyKey, string>()).set(key, source));
}

/** Returns a value's original text in its file; `undefined` if it is not from a file or prints the same way. */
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
 * Converts a YAML scalar to the type that `schemas` expect, such as a quoted number to a number.
 *
 * @param value the value that YAML parsed
 * @param source its text in the file, without quotes
 */
export function coerceScalar(schemas: readonly Schema[], value: unknown, source: string): unknown {
  if (typeof value === 'string') return fromText(schemas, value);
  if (value === null || !expects(schemas, 'string')) return value;
  if (!expects(schemas, 'number', 'boolean', 'literal')) return source;
  // The schema accepts strings and other types. If it would convert the value to a string, pass the original text.
  const parsed = parsedBy(schemas, value);
  if (parsed !== undefined && typeof parsed.data !== 'string') return value;
  return parsedBy(schemas, source) === undefined ? value : source;
}

function fromText(schemas: readonly Schema[], text: string): unknown {
  const meant = otherMeaning(text);
  if (meant === undefined || parsedBy(schemas, text) !== undefined) return text;
  // A number that is out of range is refused for its range, not for its quotes.
  const isNumber = typeof meant === 'number' && expects(schemas, 'number') && !expects(schemas, 'string');
  return isNumber || parsedBy(schemas, meant) !== undefined ? meant : text;
}

function otherMeaning(text: string): number | boolean | undefined {
  if (text === 'true' || text === 'false') return text === 'true';
  return QUOTED_NUMBER.test(text) ? Number(text) : undefined;
}

/** The value of a map's key, or `undefined` where an empty section or `false` means the same as leaving the key out. */
export function coerceField(schemas: readonly Schema[], key: string, value: unknown): unknown {
  if (value === null) return emptySectionValue(schemas);
  const isOff = (value === false || value === 'false') && treatsFalseAsOmitted(schemas, key);
  return isOff && parsedBy(schemas, value) === undefined ? undefined : value;
}

/**
 * True if a key whose entries are all commented out must not count as omitted. An omitted allow-list or filter allows
 * everything, which is the opposite of what removing its last entry asks for.
 */
export function isAmbiguousIfEmpty(schemas: readonly Schema[], key: string): boolean {
  if (!expects(schemas, 'array')) return SWITCHES.has(key) && expects(schemas, 'object');
  // `dns.forwarding.allow` is the only allow-list that can be `[]`, and a receiver's `command` is not a filter.
  return key === 'allow' || (key !== 'command' && parsedBy(schemas, []) === undefined);
}

/** Interprets a YAML key without a value: `undefined` if it equals an omitted key, `[]` for a list, else `null`. */
export function emptySectionValue(schemas: readonly Schema[]): unknown {
  if (!expects(schemas, 'object', 'record', 'array') || parsedBy(schemas, null) !== undefined) return null;
  const absent = whenLeftOut(schemas);
  if (absent === undefined) return expects(schemas, 'array') && parsedBy(schemas, []) ? [] : null;
  // A list whose entries are all commented out could mean its default entries or none.
  return Array.isArray(absent.data) && absent.data.length > 0 ? null : undefined;
}

/** True for an optional feature that is disabled by default, so that `false` means the same as omitting it. */
export function treatsFalseAsOmitted(schemas: readonly Schema[], key: string): boolean {
  if (NEVER_OFF.has(key) || !expects(schemas, 'object', 'record', 'literal')) return false;
  const absent = whenLeftOut(schemas);
  return absent !== undefined && absent.data === undefined;
}
