/**
 * The fields of what commands print with `--json`, read from the types of a checkout. Unlike `docs/reference/json.md` it includes the
 * plan and the result of each operation, and nested fields at any depth.
 */
import { globSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type TS from '../../node_modules/typescript-json-schema/node_modules/typescript/lib/typescript.js';
import { sorted } from './surface.ts';

/** The project's own TypeScript has no compiler API; the one that generates `docs/reference/json.md` has. */
export const ts = createRequire(import.meta.resolve('typescript-json-schema'))('typescript') as typeof TS;

/** Loads the checkout's own files and zod only: the types of the SDKs take a long time to read. */
function programOf(checkout: string, patterns: readonly string[]): TS.Program {
  const options: TS.CompilerOptions = {
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ESNext,
    lib: ['lib.esnext.d.ts'],
    types: [],
    strict: true,
    allowImportingTsExtensions: true,
    noEmit: true,
  };
  const host = ts.createCompilerHost(options);
  const cache = ts.createModuleResolutionCache(checkout, (name) => name, options);
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  host.resolveModuleNameLiterals = (literals, from) =>
    literals.map(({ text }) =>
      text.startsWith('.') || text === 'zod'
        ? ts.resolveModuleName(text, from, options, host, cache)
        : { resolvedModule: undefined },
    );
  const files = globSync([...patterns], { cwd: checkout }).map((file) => join(checkout, file));
  return ts.createProgram(files, options, host);
}

/** Paths of all fields of a type: `.a`, `.a[].b`, and `.a.*.b` below a map. */
function fieldsOfType(
  checker: TS.TypeChecker,
  type: TS.Type,
  path: string,
  above: readonly TS.Type[] = [],
): string[] {
  if (above.includes(type)) return [];
  const within = (inner: TS.Type, innerPath: string): string[] =>
    fieldsOfType(checker, inner, innerPath, [...above, type]);
  if (type.isUnion()) return type.types.flatMap((member) => within(member, path));
  const isObject = (one: TS.Type): boolean => (one.flags & ts.TypeFlags.Object) !== 0;
  if (!(type.isIntersection() ? type.types.every(isObject) : isObject(type))) return [];
  if (type.getCallSignatures().length > 0 || type.getSymbol()?.name === 'Date') return [];
  const element = type.getNumberIndexType();
  if (element !== undefined && checker.isArrayLikeType(type)) return within(element, `${path}[]`);
  const mapValue = type.getStringIndexType();
  return [
    ...(mapValue === undefined ? [] : within(mapValue, `${path}.*`)),
    ...checker.getPropertiesOfType(type).flatMap((property) => {
      const inner = checker.getTypeOfSymbol(property);
      if (checker.getNonNullableType(inner).flags & ts.TypeFlags.Never && !inner.isUnion()) return [];
      const field = `${path}.${property.name}`;
      return [field, ...within(inner, field)];
    }),
  ];
}

export const nodesOf = (node: TS.Node): TS.Node[] => {
  const all = [node];
  for (const one of all) one.forEachChild((child) => void all.push(child));
  return all;
};

function exportsOf(program: TS.Program, file: string): TS.Symbol[] {
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`Cannot read the exports of "${file}"`);
  return checker.getExportsOfModule(module);
}

/** `result of <workflow type> .field`: what a workflow returns, which is also `result` of `outcome/1`. */
export function resultLines(program: TS.Program, checkout: string): string[] {
  const checker = program.getTypeChecker();
  return exportsOf(program, join(checkout, 'workflows/index.ts')).flatMap((workflow) => {
    const returned = checker.getTypeOfSymbol(workflow).getCallSignatures()[0]?.getReturnType();
    const result = returned && checker.getAwaitedType(returned);
    return result === undefined ? [] : fieldsOfType(checker, result, `result of ${workflow.name} `);
  });
}

/** `<format> .field`, for each entry of the interface `Documents`. */
function formatLines(program: TS.Program, checkout: string): string[] {
  const checker = program.getTypeChecker();
  return exportsOf(program, join(checkout, 'clients/terminal/documents.ts'))
    .filter(({ name }) => name === 'Documents')
    .flatMap((documents) => checker.getPropertiesOfType(checker.getDeclaredTypeOfSymbol(documents)))
    .flatMap((format) => [
      format.name,
      ...fieldsOfType(checker, checker.getTypeOfSymbol(format), `${format.name} `),
    ]);
}

/** `plan of <workflow type> .field`: the `document` of each request, which `--plan` prints as `plan/1`. */
function planLines(program: TS.Program, checkout: string): string[] {
  const checker = program.getTypeChecker();
  return nodesIn(program, join(checkout, 'planning/'))
    .filter(ts.isObjectLiteralExpression)
    .filter(({ properties }) =>
      properties.some(({ name }) => name !== undefined && ts.isIdentifier(name) && name.text === 'document'),
    )
    .flatMap((literal) => {
      const request = checker.getTypeAtLocation(literal);
      const type = typeOfProperty(checker, request, 'type');
      const document = typeOfProperty(checker, request, 'document');
      const owner = type?.isStringLiteral() ? type.value : literal.getSourceFile().fileName.split('/').at(-1);
      return document === undefined ? [] : fieldsOfType(checker, document, `plan of ${owner} `);
    });
}

/** `<format> .field`, for each document that a command passes to `output.result`: it may have more than its format declares. */
function printedLines(program: TS.Program, checkout: string): string[] {
  const checker = program.getTypeChecker();
  return nodesIn(program, join(checkout, 'clients/cli/'))
    .filter(ts.isCallExpression)
    .filter(({ expression }) => expression.getText() === 'output.result')
    .flatMap(({ arguments: [argument] }) => {
      const document = argument && checker.getTypeAtLocation(argument);
      const format = document && typeOfProperty(checker, document, 'format');
      if (document === undefined || !format?.isStringLiteral()) return [];
      return fieldsOfType(checker, document, `${format.value} `);
    });
}

const nodesIn = (program: TS.Program, folder: string): TS.Node[] =>
  program
    .getSourceFiles()
    .filter(({ fileName }) => fileName.startsWith(folder))
    .flatMap(nodesOf);

function typeOfProperty(checker: TS.TypeChecker, type: TS.Type, name: string): TS.Type | undefined {
  const property = type.getProperty(name);
  return property && checker.getTypeOfSymbol(property);
}

export function documentLines(checkout: string): string[] {
  const program = programOf(checkout, [
    'clients/cli/*.ts',
    'planning/requests/*.ts',
    'clients/hosts/*.ts',
    'workflows/index.ts',
  ]);
  // Creating the checker binds the files, which gives nodes their parents.
  program.getTypeChecker();
  return sorted([
    ...formatLines(program, checkout),
    ...printedLines(program, checkout),
    ...planLines(program, checkout),
    ...resultLines(program, checkout),
  ]);
}
