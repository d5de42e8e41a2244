/** Generates `docs/reference/json.md`, the reference of `--json` output, from the TypeScript types of the documents. */
import { join } from 'node:path';
import { generateSchema, getProgramFromFiles, type Definition } from 'typescript-json-schema';
import { fieldsOf } from './fields.ts';

const root = join(import.meta.dirname, '..');

const HEAD = `# What \`--json\` prints

With \`--json\`, every command prints one document on stdout, whether it succeeds or fails. Progress and error messages go to
stderr. The exception is \`op export\`, which prints one JSON line per record.

The \`format\` field names the document's type. The number after the slash increases when a field is removed or changes its
meaning. New fields can appear in any release, so ignore those that you do not know. Fields marked \`?\` may be absent.

Exit codes: 0 done; 1 failed; 2 invalid usage or input, and nothing was started; 3 refused; 4 still running when \`--wait\` expired.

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
  const sections = Object.entries(schema.properties).map(([format, part]) => {
    const { description = '' } = part as Definition;
    const rows = fieldsOf(part, schema.definitions ?? {}).map(
      ({ path, type, about }) => `| \`${path}\` | ${type} | ${about} |`,
    );
    const table = rows.length === 0 ? [] : ['', '| field | type | |', '| --- | --- | --- |', ...rows];
    return [`## \`${format}\``, '', description, ...table].join('\n');
  });
  return [HEAD, ...sections].join('\n\n');
}
