/** Generates the reference pages of the files that users write from their schemas. Run it with `npm run docs`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatGenerated } from '../../schema/format-generated.ts';
import { z } from 'zod';
import { operations } from '../../domain/operations.ts';
import { FILE_SCHEMAS } from '../../schema/schemas.ts';

type JsonSchema = z.core.JSONSchema.BaseSchema;

export interface FileReference {
  readonly schema: keyof typeof FILE_SCHEMAS;
  readonly path: string;
  readonly title: string;
  readonly intro: string;
  /** A short, valid file. */
  readonly example: string;
}

export const FILE_REFERENCES: readonly FileReference[] = [
  {
    schema: 'zone',
    path: join(import.meta.dirname, 'zone-file.md'),
    title: 'Zone file reference',
    intro:
      'A zone file describes one Kubernetes cluster with its network, DNS names and machines. [Zones](../zones/create.md) explains how to create and update a zone from it.',
    example: `environment: { name: prod, domain: prod.example.com, index: 0 }
zone: 3
region: us-east-1
availabilityZones: [us-east-1a, us-east-1b, us-east-1c]
image: { recipe: 'builtin:zone' }
kubernetes: { version: 1.34.3, podCidr: 10.64.0.0/16, serviceCidr: 10.96.0.0/16 }
border: { instanceType: t3.small, sshFrom: [192.0.2.0/24] }
director: { instanceType: t3.medium, count: 3 }
workers:
  - { instanceType: t3.medium, count: 2 }`,
  },
  {
    schema: 'services',
    path: join(import.meta.dirname, 'services-file.md'),
    title: 'Services file reference',
    intro:
      'A services file, usually `services.yml`, declares the services of a zone. Each top-level key is the name of a service. [Services](../services/deploy.md) explains how to deploy and roll them.',
    example: `web:
  num_instances: 3
  min_available: 2
  public_endpoints:
    - { name: web, port: 8080, scheme: http }
  health: { path: /healthz }
  containers:
    - { name: web, image: registry.example.com/web:1, port: 8080 }`,
  },
  {
    schema: 'recipe',
    path: join(import.meta.dirname, 'recipe.md'),
    title: 'Recipe reference',
    intro:
      'A recipe is a folder whose `recipe.yaml` describes how to build a machine image (AMI). [Images](../zones/images.md) explains how to write and bake one.',
    example: `extends: builtin:zone
packages: [htop]
files:
  - { to: /etc/motd, path: motd }
test:
  commands:
    - { run: htop --version }`,
  },
  {
    schema: 'context',
    path: join(import.meta.dirname, 'context.md'),
    title: 'Context reference',
    intro:
      'A context file tells the CLI and the Temporal workers how to reach one environment: its Temporal server, AWS account and zone store. `zonewright init` writes one; see [Running on AWS](../start/aws.md).',
    example: `temporal: { address: 'temporal.example.com:7233', namespace: zonewright, tls: {} }
aws: { region: us-east-1 }
store: { bucket: zonewright-prod-example-com }
environment: { name: prod, domain: prod.example.com }`,
  },
];

/** A map with fixed keys. Each one becomes a section of the page. */
interface Section {
  /** For example `workers[].rootVolume`. Empty for the top level. */
  readonly path: string;
  readonly description: string;
  readonly keys: Key[];
  /** Other paths whose maps have the same keys. */
  readonly otherPaths: string[];
}

interface Key {
  readonly name: string;
  readonly schema: JsonSchema;
  readonly isRequired: boolean;
  /** The path of the section that lists the keys nested in this one. */
  readonly nested: string | undefined;
}

/** Lists a file's sections, parents first. A map that occurs in several places, such as a volume, is listed once. */
export function sectionsOf(file: z.ZodType): Section[] {
  const sectionByShape = new Map<string, Section>();
  const visit = (schema: JsonSchema, parentPath: string): string | undefined => {
    const map = findMap(schema, parentPath);
    if (map === undefined) return undefined;
    const { properties = {}, required = [] } = map.schema;
    const shape = JSON.stringify([properties, required]);
    const earlier = sectionByShape.get(shape);
    if (earlier !== undefined) {
      earlier.otherPaths.push(map.path);
      return earlier.path;
    }

    const keys: Key[] = [];
    sectionByShape.set(shape, {
      path: map.path,
      description: schema.description ?? '',
      keys,
      otherPaths: [],
    });
    for (const [name, inner] of Object.entries(properties)) {
      if (!isSchema(inner)) continue;
      const nested = visit(inner, joinPath(map.path, name));
      keys.push({ name, schema: inner, isRequired: required.includes(name), nested });
    }
    return map.path;
  };
  visit(z.toJSONSchema(file, { io: 'input', unrepresentable: 'any' }), '');
  return [...sectionByShape.values()];
}

/** Finds the map with fixed keys in a value, looking through lists, alternatives and maps with user-chosen keys. */
function findMap(schema: JsonSchema, path: string): { schema: JsonSchema; path: string } | undefined {
  const { properties, items, additionalProperties, anyOf = [] } = schema;
  if (properties !== undefined) return { schema, path };
  if (isSchema(items)) return findMap(items, `${path}[]`);
  if (isSchema(additionalProperties)) return findMap(additionalProperties, path && `${path}.<name>`);
  return anyOf.map((option) => findMap(option, path)).find((map) => map !== undefined);
}

const isSchema = (value: unknown): value is JsonSchema => typeof value === 'object' && !Array.isArray(value);
const joinPath = (parent: string, name: string): string => (parent === '' ? name : `${parent}.${name}`);

export async function renderFileReference(reference: FileReference): Promise<string> {
  const { schema, path, title, intro, example } = reference;
  const sections = sectionsOf(FILE_SCHEMAS[schema]);
  const text = [
    `# ${title}`,
    '<!-- Generated from the schema by `npm run docs`. Do not edit. -->',
    intro,
    ['```yaml', example, '```'].join('\n'),
    `Unknown keys are errors. A required key in an optional section is required only if the section is present. See also [File syntax and limits](files.md) and the [JSON Schema](../../schema/${schema}.schema.json) for editors.`,
    ...sections.flatMap((section) => renderSection(section, sections, schema)),
  ].join('\n\n');
  return formatGenerated(text, path);
}

function renderSection(
  { path, description, keys, otherPaths }: Section,
  sections: readonly Section[],
  file: FileReference['schema'],
): string[] {
  const topLevelTitle = file === 'services' ? 'Keys of a service' : 'Top-level keys';
  const rows = [
    ['Key', 'Type', 'Default', 'Description'],
    ['---', '---', '---', '---'],
    ...keys.map((key) => renderKey(key, sections)),
  ];
  const { text } = splitDefault(description);
  const isInParentRow = path !== '' && text === firstSentence(text);
  const intro = isInParentRow ? '' : toMarkdown(text);
  return [
    `## ${path === '' ? topLevelTitle : code(path)}`,
    otherPaths.length === 0 ? intro : `These keys also apply to ${otherPaths.map(code).join(', ')}.`,
    rows.map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`).join('\n'),
  ];
}

/** The row of a key that has a section to itself shows one sentence, and leaves a longer description to that section. */
function renderKey({ name, schema, isRequired, nested }: Key, sections: readonly Section[]): string[] {
  const hasOwnSection = sections.some(({ path, otherPaths }) => path === nested && otherPaths.length === 0);
  const { text, statedDefault } = splitDefault(schema.description ?? '');
  const type = typeName(schema);
  const anchor = nested?.toLowerCase().replaceAll(/[^\w-]/g, '');
  return [
    code(name),
    anchor === undefined ? type : `[${type}](#${anchor})`,
    isRequired ? '**required**' : defaultText(schema, statedDefault),
    toMarkdown(hasOwnSection ? firstSentence(text) : text),
  ];
}

const firstSentence = (text: string): string => text.replace(/(?<!e\.g)\. .*/s, '.');

/** By convention, a description ends with the sentence "Default: …". The tables have a column for it. */
function splitDefault(description: string): { text: string; statedDefault?: string } {
  const [, text, statedDefault] = /^(.+) Default: ((?:(?!\. [A-Z]).)+)\.$/s.exec(description) ?? [];
  return text === undefined || statedDefault === undefined ? { text: description } : { text, statedDefault };
}

function defaultText(schema: JsonSchema, statedDefault: string | undefined): string {
  if (statedDefault !== undefined) return toMarkdown(statedDefault);
  const value = schema.default;
  return value === undefined || typeof value === 'object' ? '' : code(JSON.stringify(value));
}

function typeName(schema: JsonSchema): string {
  const { type, items, anyOf, minimum, maximum } = schema;
  // A boolean whose only value is `true` also accepts `false`; see docs/reference/files.md.
  if (type === 'boolean') return 'boolean';
  const values = schema.const === undefined ? schema.enum : [schema.const];
  if (values !== undefined) return choices(values.map(String));
  if (anyOf !== undefined) return [...new Set(anyOf.map(typeName))].join(' or ');
  if (isSchema(items)) return `list of ${typeName(items).replaceAll(/\b(string|integer|map)\b/g, '$1s')}`;
  if (type === 'object') return 'map';
  const name = [type ?? []].flat().join(' or ');
  const isBounded = minimum !== undefined && maximum !== undefined && maximum < Number.MAX_SAFE_INTEGER;
  return isBounded ? `${name} ${minimum}–${maximum}` : name;
}

/** Lists the allowed values, with a short form for all operation types and for all zones. */
function choices(values: readonly string[]): string {
  const types = Object.keys(operations);
  if (types.every((type) => values.includes(type))) {
    const others = values.filter((value) => !types.includes(value));
    return ['[operation types](operations/README.md)', ...others.map(code)].join(' or ');
  }
  const isEveryZone = values.length === 16 && values.every((value) => /^zone\d\d$/.test(value));
  return isEveryZone ? '`zone00` to `zone15`' : values.map(code).join(', ');
}

/** Descriptions are plain text. Words in double quotes become code, and Markdown's special characters are escaped. */
const toMarkdown = (text: string): string =>
  text.replaceAll(/"([^"]+)"|[<*$]/g, (match, quoted?: string) =>
    quoted === undefined ? `\\${match}` : code(quoted),
  );

const code = (text: string): string => `\`${text}\``;

if (import.meta.main) {
  for (const reference of FILE_REFERENCES)
    writeFileSync(reference.path, await renderFileReference(reference));
}
