/**
 * The public surface of a checkout as sorted lines of text, one fact a line. A line that a release had and today's code
 * lacks is a break. Each function loads the code of the checkout that it is given, so it can describe an older release too.
 */
import type { Argument, Command, Option } from 'commander';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

export const ROOT: string = join(import.meta.dirname, '../..');

export const RELEASES: string = join(ROOT, 'test/fixtures/releases');

/** Imports a module of a checkout. */
export const load = <T>(checkout: string, path: string): Promise<T> =>
  import(pathToFileURL(join(checkout, path)).href) as Promise<T>;

export const sorted = (lines: Iterable<string>): string[] => [...new Set(lines)].toSorted();

/** Every command, argument and flag, including the hidden ones, with their choices and defaults. */
export async function commandLines(checkout: string): Promise<string[]> {
  const { buildProgram } = await load<{ buildProgram: () => Command }>(checkout, 'clients/cli/program.ts');
  const lines = describeCommand(buildProgram(), 'zonewright');
  return sorted(lines.map((line) => line.replaceAll(`${checkout}/`, '').replaceAll(`${process.cwd()}/`, '')));
}

function describeCommand(command: Command, path: string): string[] {
  const argumentLines = command.registeredArguments.flatMap((argument, index) => {
    const name = `${path} <argument ${index + 1}>`;
    return describeParameter(name, argument, argument.required);
  });
  const flagLines = command.options.flatMap((option) => {
    const value = option.required || option.optional ? ' <value>' : '';
    const names = [option.long, option.short].filter((name) => name !== undefined);
    return names.flatMap((name) => describeParameter(`${path} ${name}${value}`, option, option.mandatory));
  });
  const subcommandLines = command.commands.flatMap((subcommand) =>
    [subcommand.name(), ...subcommand.aliases()].flatMap((name) =>
      describeCommand(subcommand, `${path} ${name}`),
    ),
  );
  return [path, ...argumentLines, ...flagLines, ...subcommandLines];
}

function describeParameter(name: string, parameter: Argument | Option, isRequired: boolean): string[] {
  const defaultText = JSON.stringify(parameter.defaultValue) ?? '""';
  return [
    name,
    ...(isRequired ? [`${name}: required`] : []),
    ...(parameter.variadic ? [`${name}: repeats`] : []),
    ...(['""', '[]'].includes(defaultText) ? [] : [`${name}: default ${defaultText}`]),
    ...(parameter.argChoices ?? []).map((choice) => `${name}: choice ${choice}`),
  ];
}

/** Workflow types, and the updates, signals and queries that they define. */
export async function workflowLines(checkout: string): Promise<string[]> {
  const workflows = await load<object>(checkout, 'workflows/index.ts');
  const messages = await load<Record<string, { type: string; name: string }>>(
    checkout,
    'workflows/runtime/messages.ts',
  );
  return sorted([
    ...Object.keys(workflows).map((type) => `workflow ${type}`),
    ...Object.values(messages)
      .flat()
      .map(({ type, name }) => `${type} ${name}`),
  ]);
}

/** Names of the activities that the Temporal worker on a border registers. No connection is opened. */
export async function borderActivityLines(checkout: string): Promise<string[]> {
  type Factory = (access: object, settings: object) => object;
  const { createZoneActivities } = await load<{ createZoneActivities: Factory }>(
    checkout,
    'activities/zone.ts',
  );
  const access = { kubernetes: {}, etcd: { endpoints: [] }, discovery: { endpoints: [] }, backups: {} };
  return sorted(Object.keys(createZoneActivities(access, { consistencyWindowMs: 0, pollMs: 1 })));
}

interface JsonSchema {
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: JsonSchema | boolean;
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
  readonly oneOf?: readonly JsonSchema[];
  readonly allOf?: readonly JsonSchema[];
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
}

/** Every key that the given zod schemas accept, with its choices and whether it is required. */
async function schemaLines(checkout: string, schemas: Readonly<Record<string, unknown>>): Promise<string[]> {
  type Zod = { toJSONSchema: (schema: unknown, options: object) => JsonSchema };
  const { toJSONSchema } = await load<Zod>(checkout, 'node_modules/zod/index.js');
  return sorted(
    Object.entries(schemas).flatMap(([name, schema]) =>
      describeSchema(toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }), `${name} `),
    ),
  );
}

function describeSchema(schema: JsonSchema, path: string): string[] {
  const { properties = {}, required = [], additionalProperties, items } = schema;
  const alternatives = [...(schema.anyOf ?? []), ...(schema.oneOf ?? []), ...(schema.allOf ?? [])];
  const choices = schema.enum ?? (schema.const === undefined ? [] : [schema.const]);
  return [
    ...choices.map((choice) => `${path}: choice ${String(choice)}`),
    ...required.map((key) => `${path}.${key}: required`),
    ...Object.entries(properties).flatMap(([key, inner]) => [
      `${path}.${key}`,
      ...describeSchema(inner, `${path}.${key}`),
    ]),
    ...(typeof additionalProperties === 'object' ? describeSchema(additionalProperties, `${path}.*`) : []),
    ...(items === undefined ? [] : describeSchema(items, `${path}[]`)),
    ...alternatives.flatMap((alternative) => describeSchema(alternative, path)),
  ];
}

/** The input fields of every operation. */
export async function inputLines(checkout: string): Promise<string[]> {
  type Operations = { operations: Record<string, { input: unknown }> };
  const { operations } = await load<Operations>(checkout, 'domain/operations.ts');
  const schemas = Object.entries(operations).map(([type, { input }]) => [type, input] as const);
  return schemaLines(checkout, Object.fromEntries(schemas));
}

/** The keys of every kind of file that users write. */
export async function fileKeyLines(checkout: string): Promise<string[]> {
  type Schemas = { jsonSchemas: () => Record<string, JsonSchema> };
  const { jsonSchemas } = await load<Schemas>(checkout, 'schema/schemas.ts');
  return sorted(
    Object.entries(jsonSchemas()).flatMap(([kind, schema]) => describeSchema(schema, `${kind} `)),
  );
}

const REQUIRED = ': required';

/**
 * What breaks a program that was written against `released`: lines that have gone, and parameters that it did not have to
 * give to something that it could already use.
 */
export function breaksBetween(released: readonly string[], current: readonly string[]): string[] {
  const before = new Set(released);
  const now = new Set(current);
  const gone = released.filter((line) => !now.has(line) && !line.endsWith(REQUIRED));
  const newlyRequired = current.filter((line) => {
    if (!line.endsWith(REQUIRED) || before.has(line)) return false;
    const owner = line.slice(0, -REQUIRED.length).replace(/( <argument \d+>| -\S+( <value>)?|\.[^.]+)$/, '');
    return released.some((old) => old === owner || old.startsWith(`${owner}.`));
  });
  return [...gone, ...newlyRequired];
}
