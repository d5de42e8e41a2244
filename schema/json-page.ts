/** Generates `docs/reference/json.md`, the reference of `--json` output, from the TypeScript types of the documents. */
import { join } from 'node:path';
import { generateSchema, getProgramFromFiles, type Definition } from 'typescript-json-schema';
import { fieldsOf, type Field } from './fields.ts';

const root = join(import.meta.dirname, '..');

const HEAD = `# What \`--json\` prints

With \`--json\`, every command prints one document on stdout, whether it succeeds or fails. Progress and error messages go to
stderr. The exception is \`op export\`, which prints one JSON line per record.

The \`format\` field names the document's type. The number after the slash increases when a field is removed or changes its
meaning. New fields can appear in any release, so ignore those that you do not know. Fields marked \`?\` may be absent.
An object that occurs several times is listed once, and the other places link to it.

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
    const rows = rowsOf(document, originals);
    const table = rows.length === 0 ? [] : ['', '| field | type | |', '| --- | --- | --- |', ...rows];
    return [`## \`${document.format}\``, '', document.description, ...table].join('\n');
  });
  return [HEAD, ...sections].join('\n\n');
}

/** An object in a document. The path of the document itself is empty. */
interface Place {
  readonly format: string;
  readonly path: string;
  readonly fields: readonly Field[];
}

/** For each repeated object, by its `fields`, the place that lists the same fields. */
type Originals = ReadonlyMap<readonly Field[], Place>;

/** A smaller object is easier to read in place than through a link. */
const MIN_LINKED_FIELDS = 3;

/** Searches level by level, so that an object is listed where it is nested least. */
function findOriginals(documents: readonly Place[]): Originals {
  const listed = new Map<string, Place>();
  const originals = new Map<readonly Field[], Place>();
  const queue = [...documents];
  for (const place of queue) {
    const shape = JSON.stringify(place.fields);
    const original = listed.get(shape);
    if (original !== undefined && place.path !== '' && place.fields.length >= MIN_LINKED_FIELDS) {
      originals.set(place.fields, original);
      continue;
    }
    listed.set(shape, original ?? place);
    queue.push(...place.fields.map((field) => placeOf(field, place)));
  }
  return originals;
}

const pathOf = (field: Field, parent: Place): string =>
  parent.path === '' ? field.name : `${parent.path}.${field.name}`;

const placeOf = (field: Field, parent: Place): Place => ({
  format: parent.format,
  path: `${pathOf(field, parent)}${field.isList ? '[]' : ''}`,
  fields: field.fields,
});

function rowsOf(place: Place, originals: Originals): string[] {
  return place.fields.flatMap((field) => {
    const original = originals.get(field.fields);
    const type = original === undefined ? field.type : `${field.type}, like ${linkTo(original)}`;
    const row = `| \`${pathOf(field, place)}\` | ${type} | ${field.about} |`;
    return original === undefined ? [row, ...rowsOf(placeOf(field, place), originals)] : [row];
  });
}

function linkTo({ format, path }: Place): string {
  const link = `[\`${format}\`](#${format.replace('/', '')})`;
  return path === '' ? link : `\`${path}\` in ${link}`;
}
