/** Generates `docs/reference/json.md`, the reference of `--json` output, from the TypeScript types of the documents. */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { generateSchema, getProgramFromFiles, type Definition } from 'typescript-json-schema';
import { fieldsOf, type Field } from './fields.ts';

const root = join(import.meta.dirname, '..');

const HEAD = `# What \`--json\` prints

With \`--json\`, every command prints one document on stdout, whether it succeeds or fails. Progress and error messages go to
stderr. The exception is \`op export\`, which prints one JSON line per record.

The \`format\` field names the document's type. The number after the slash increases when a field that this page lists is removed
or changes its meaning. New fields can appear in any release, so ignore those that you do not know. Fields marked \`?\` may be absent.
In a path, \`[]\` marks a list. An object that occurs several times is listed once, and the other places link to it.

The CLI reference lists the [exit codes](cli.md#exit-codes).

\`node schema/generate.ts\` generates this page from \`clients/terminal/documents.ts\`. The pages of the
[operations](operations/README.md) explain the fields that have no description here.
`;

export function jsonPage(): string {
  const options = { module: 199, moduleResolution: 99, target: 99, strict: true, skipLibCheck: true };
  const program = getProgramFromFiles(
    [join(root, 'clients/terminal/documents.ts')],
    { ...options, allowImportingTsExtensions: true, noEmit: true, types: ['node'] },
    root,
  );
  const schema = generateSchema(program, 'Documents', { required: true, ignoreErrors: true });
  if (schema?.properties === undefined) throw new Error('Cannot read the types of documents');
  const documents = Object.entries(schema.properties).map(([format, part]) => ({
    format,
    description: (part as Definition).description ?? '',
    path: '',
    fields: fieldsOf(part, schema.definitions ?? {}),
  }));
  const originals = findOriginals(documents);
  const sections = documents.map((document) => {
    const base = originals.get(document.fields);
    const note = base === undefined ? [] : ['', `It has the fields of ${linkTo(base, document)}, and these:`];
    const rows = joinPlainRows(rowsOf(document, originals)).map(formatRow);
    const table = rows.length === 0 ? [] : ['', '| field | type | |', '| --- | --- | --- |', ...rows];
    return [`## \`${document.format}\``, '', document.description, ...note, ...table].join('\n');
  });
  return [HEAD, ...sections].join('\n\n');
}

/** An object in a document. The path of the document itself is empty. */
interface Place {
  readonly format: string;
  readonly path: string;
  readonly description: string;
  readonly fields: readonly Field[];
}

/** For each repeated object, by its `fields`, the place that lists those fields or most of them. */
type Originals = ReadonlyMap<readonly Field[], Place>;

/** A smaller object is easier to read in place than through a link. */
const MIN_LINKED_FIELDS = 3;

/** An object that only adds fields to another links to it if the other has at least this many. */
const MIN_EXTENDED_FIELDS = 5;

/** Values that are described elsewhere, by their format and path, with the text that stands for their description and fields. */
const CROSS_REFERENCES: Readonly<Record<string, string>> = {
  'zone/1 spec': 'The keys of the [zone file](zone-file.md).',
  'zone/1 formerSettings?[].spec': 'Like `spec`.',
  'zone/1 backups.last.state?': 'See `backups[].state` in [`backups/1`](#backups1).',
  'downloaded-backup/1 state': 'See `backups[].state` in [`backups/1`](#backups1).',
  'core-services/1 services[].spec': 'The keys of a service in the [services file](services-file.md).',
  'service/1 attempted?.spec': 'Like `spec`.',
  'revisions/1 revisions[].spec': 'Like `spec` in [`service/1`](#service1).',
  'context/1 temporal': 'As in the [context](context.md#temporal).',
  'context/1 zoneProxy?': 'As in the [context](context.md#zoneproxy).',
  'context/1 store': 'As in the [context](context.md#store).',
  'context/1 approvals?': 'As in the [context](context.md#approvals).',
  'notification/1 operation?': 'Like `operations[]` in [`operations/1`](#operations1), without `failure`.',
};

/** Searches level by level, so that an object is listed where it is nested least. */
function findOriginals(documents: readonly Place[]): Originals {
  const listed: Place[] = [];
  const originals = new Map<readonly Field[], Place>();
  const queue = [...documents];
  for (const place of queue) {
    const original = listed.find((other) => isDeepStrictEqual(other.fields, place.fields));
    if (original !== undefined && place.path !== '' && place.fields.length >= MIN_LINKED_FIELDS) {
      originals.set(place.fields, original);
      continue;
    }
    listed.push(place);
    const expanded = place.fields.filter((field) => crossReferenceOf(field, place) === undefined);
    queue.push(...expanded.map((field) => placeOf(field, place)));
  }
  for (const place of listed) {
    const base = listed.find((other) => isExtension(place, other));
    if (base !== undefined) originals.set(place.fields, base);
  }
  return originals;
}

const isExtension = (place: Place, base: Place): boolean =>
  base.fields.length >= MIN_EXTENDED_FIELDS &&
  place.fields.length > base.fields.length &&
  base.fields.every((field) => hasField(place, field));

const hasField = (place: Place, field: Field): boolean =>
  place.fields.some((own) => isDeepStrictEqual(own, field));

const crossReferenceOf = (field: Field, parent: Place): string | undefined =>
  CROSS_REFERENCES[`${parent.format} ${pathOf(field, parent)}`];

const pathOf = (field: Field, parent: Place): string =>
  parent.path === '' ? field.name : `${parent.path}.${field.name}`;

const placeOf = (field: Field, parent: Place): Place => ({
  format: parent.format,
  path: `${pathOf(field, parent)}${field.isList ? '[]' : ''}`,
  description: field.about,
  fields: field.fields,
});

interface Row {
  readonly parent: Place;
  readonly paths: readonly string[];
  readonly type: string;
  readonly about: string;
}

/** The rows of an object's fields, without those that its original lists. */
function rowsOf(place: Place, originals: Originals): Row[] {
  const base = originals.get(place.fields);
  const ownFields = place.fields.filter((field) => base === undefined || !hasField(base, field));
  return ownFields.flatMap((field) => {
    const row: Row = { parent: place, paths: [pathOf(field, place)], type: field.type, about: field.about };
    const crossReference = crossReferenceOf(field, place);
    if (crossReference !== undefined) return [{ ...row, about: crossReference }];

    const nested = rowsOf(placeOf(field, place), originals);
    const original = originals.get(field.fields);
    if (original !== undefined) {
      const type = `${field.type}, like ${linkTo(original, place)}${nested.length === 0 ? '' : ', plus the fields below'}`;
      return [{ ...row, type, about: field.about === original.description ? '' : field.about }, ...nested];
    }
    // The paths of the nested rows already show an object or a list of objects.
    const isImplied =
      nested.length > 0 && field.about === '' && /^(object|list of objects)$/.test(field.type);
    return isImplied ? nested : [row, ...nested];
  });
}

/** Neighbouring fields of one object that have the same type and no description share a row. */
function joinPlainRows(rows: readonly Row[]): Row[] {
  const joined: Row[] = [];
  for (const row of rows) {
    const last = joined.at(-1);
    if (last?.parent === row.parent && last.type === row.type && last.about === '' && row.about === '')
      joined[joined.length - 1] = { ...last, paths: [...last.paths, ...row.paths] };
    else joined.push(row);
  }
  return joined;
}

const formatRow = ({ paths, type, about }: Row): string =>
  `| ${paths.map((path) => `\`${path}\``).join(', ')} | ${type} | ${about} |`;

function linkTo({ format, path }: Place, from: Place): string {
  if (format === from.format && path !== '') return `\`${path}\``;
  const link = `[\`${format}\`](#${format.replace('/', '')})`;
  return path === '' ? link : `\`${path}\` in ${link}`;
}
