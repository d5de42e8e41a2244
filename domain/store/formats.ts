/** Reads documents that another release may have written. The formats and rules are in docs/develop/stored-formats.md. */
import { z } from 'zod';
import { InvalidInput, type InputIssue } from '../errors.ts';
import { parse } from '../input/parse.ts';
import { isRecord } from '../unknown-values.ts';

/** A stored document before it is validated. */
export type RawDocument = Readonly<Record<string, unknown>>;

export interface Migration {
  /** The format number of the documents that this migration applies to. */
  readonly from: number;
  /** Returns the document in the next layout. If that layout has a new format number, it sets `format`. */
  readonly migrate: (document: RawDocument) => RawDocument;
}

export interface StoredFormat {
  /** The newest format number that this release reads. Default: 1. */
  readonly newest?: number;
  /** The migrations to apply to older documents, oldest first. */
  readonly migrations?: readonly Migration[];
  /**
   * The sub-schemas that also validate user input. In stored documents only their types are checked, so that stricter
   * input rules do not make old documents unreadable.
   */
  readonly userInput?: readonly z.ZodType[];
}

const formats = new WeakMap<z.ZodType, StoredFormat>();
const readers = new WeakMap<z.ZodType, z.ZodType>();

/**
 * Declares how `parseStoredDocument` reads documents of this schema. A schema that declares nothing has format 1 and no
 * migrations.
 */
export function declareStoredFormat(schema: z.ZodType, format: StoredFormat): void {
  formats.set(schema, format);
}

/**
 * Migrates a document and validates it. Unknown fields are kept at every depth, so that writing the result back loses
 * nothing.
 *
 * @param what names the document in errors, e.g. `manifest "zones/zone03/manifest.json"`
 * @throws {InvalidInput} if the document is malformed, or its format is newer than this release
 */
export function parseStoredDocument<S extends z.ZodType>(
  schema: S,
  value: unknown,
  what: string,
): z.output<S> {
  const format = formats.get(schema) ?? {};
  const reader = readers.get(schema) ?? readerOf(schema, format.userInput ?? [], false);
  readers.set(schema, reader);
  return parse(
    reader as S,
    isRecord(value) ? migrated(withFormat(schema, value), format, what) : value,
    what,
  );
}

/** `parseStoredDocument` for the text of a document. @throws {InvalidInput} also if the text is not JSON */
export function parseStoredJsonText<S extends z.ZodType>(schema: S, text: string, what: string): z.output<S> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    // Omit the JSON parser's message, because it quotes the text, which might be secret.
    throw new InvalidInput(what, [{ path: '(whole)', value: `${text.length} characters`, expected: 'JSON' }]);
  }
  return parseStoredDocument(schema, value, what);
}

/** Receives the error of a document that a listing has left out. The message names the document. */
export type OnUnreadable = (error: InvalidInput) => void;

const formatOf = (document: RawDocument): unknown => document['format'] ?? 1;

/** Why this release cannot read a document, if the reason is a newer format. */
export function newerFormatIssue(document: unknown, newest = 1): InputIssue | undefined {
  const found = isRecord(document) ? formatOf(document) : undefined;
  if (typeof found !== 'number' || found <= newest) return undefined;
  const expected = `at most ${newest}; a newer version wrote this document, so upgrade zonewright`;
  return { path: 'format', value: found, expected };
}

/** Throws `InvalidInput` if a document's format is newer than `newest`. `parseStoredDocument` already does this check. */
export function refuseNewerFormat(document: unknown, what: string, newest = 1): void {
  const issue = newerFormatIssue(document, newest);
  if (issue !== undefined) throw new InvalidInput(what, [issue]);
}

/** The user-defined metadata of an S3 object. */
export type ObjectMetadata = Readonly<Record<string, string>>;

/**
 * S3 object metadata with the format number, for documents that cannot contain a `format` field: their content is
 * hashed or compared, or older releases would reject the field.
 */
export const FORMAT_METADATA: ObjectMetadata = { format: '1' };

/** @throws {InvalidInput} if the object's metadata names a newer format */
export function refuseNewerObjectFormat(
  metadata: ObjectMetadata | undefined,
  bucket: string,
  key: string,
): void {
  refuseNewerFormat({ format: Number(metadata?.['format']) || 1 }, `"${bucket}/${key}"`);
}

/** Fills in format 1 where the schema requires the field and the document has none. */
function withFormat(schema: z.ZodType, document: RawDocument): RawDocument {
  const isRequired = schema instanceof z.ZodObject && schema.shape['format'] instanceof z.ZodLiteral;
  return isRequired && document['format'] === undefined ? { ...document, format: 1 } : document;
}

function migrated(document: RawDocument, format: StoredFormat, what: string): RawDocument {
  const { newest = 1, migrations = [] } = format;
  refuseNewerFormat(document, what, newest);
  return migrations.reduce(
    (current, { from, migrate }) => (formatOf(current) === from ? migrate(current) : current),
    document,
  );
}

/**
 * A copy of a schema whose objects keep unknown keys, and whose `userInput` parts have no checks. Defaults still apply.
 */
function readerOf(schema: z.ZodType, userInput: readonly z.ZodType[], isInUserInput: boolean): z.ZodType {
  const isInput = isInUserInput || userInput.includes(schema);
  const { def } = (schema as unknown as z.core.$ZodTypes)._zod;
  const children = childrenOf(def, (child) => readerOf(child as z.ZodType, userInput, isInput));
  // Keep "overwrite" checks such as trim(): they only transform the value and never reject it.
  const checks = (def.checks ?? []).filter((check) => !isInput || check._zod.def.check === 'overwrite');
  return schema.clone(z.core.util.mergeDefs(def, children, { checks }) as z.ZodType['def']);
}

function childrenOf(
  def: z.core.$ZodTypes['_zod']['def'],
  convert: (child: z.core.$ZodType) => z.ZodType,
): object {
  switch (def.type) {
    case 'object': {
      const shape = Object.entries(def.shape).map(([key, field]) => [key, convert(field)] as const);
      const { catchall } = def;
      const isOpen = catchall !== undefined && catchall._zod.def.type !== 'never';
      return { shape: Object.fromEntries(shape), catchall: isOpen ? convert(catchall) : z.unknown() };
    }
    case 'array':
      return { element: convert(def.element) };
    case 'record':
      return { keyType: convert(def.keyType), valueType: convert(def.valueType) };
    case 'union':
      return { options: def.options.map(convert) };
    case 'pipe':
      return { in: convert(def.in), out: convert(def.out) };
    default:
      return 'innerType' in def ? { innerType: convert(def.innerType) } : {};
  }
}
