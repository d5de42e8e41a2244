/** Reads the YAML documents of a Promenade site: PKICatalogs, nodes, and existing certificates and keys. */
import { stringify } from 'yaml';
import { z } from 'zod';
import { validateAll } from '../input/validate-all.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import { lineOf } from '../../domain/input/line-numbers.ts';
import { parse } from '../../domain/input/parse.ts';
import { parseYamlDocuments } from '../../domain/input/yaml.ts';
import type { CatalogInFile } from '../../domain/pki-catalog/entries.ts';
import type { KnownNode } from '../../domain/pki-catalog/hosts.ts';
import {
  PKI_CATALOG_SCHEMA,
  catalogSchema,
  convertCatalog,
  type ConvertedCertificate,
} from '../../domain/services/spec/pki-catalog.ts';
import { readUserFile } from '../input/yaml-file.ts';

interface WrittenDocument {
  readonly schema?: unknown;
  readonly metadata?: { readonly name?: unknown; readonly substitutions?: unknown };
  readonly data?: unknown;
}

export interface SiteDocument {
  readonly file: string;
  readonly schema: unknown;
  readonly name: unknown;
  readonly data: unknown;
  readonly whole: WrittenDocument;
}

/** Tells the YAML reader which values are text, so that the name `007` is not read as 7. */
const TEXT_FIELDS = catalogSchema.extend({ metadata: z.object({ name: z.string() }) });

/** @throws {InvalidInput} if the bytes are not YAML */
export const documentsIn = (bytes: Uint8Array, file: string): SiteDocument[] =>
  parseYamlDocuments(bytes, file, TEXT_FIELDS).map((written) => {
    const whole = (written ?? {}) as WrittenDocument;
    return { file, schema: whole.schema, name: whole.metadata?.name, data: whole.data, whole };
  });

/** @throws {InvalidInput} if a file is unreadable or is not YAML */
async function readDocuments(files: readonly string[]): Promise<SiteDocument[]> {
  const documents: SiteDocument[] = [];
  for (const file of files) documents.push(...documentsIn(await readUserFile(file, 'the catalogue'), file));
  return documents;
}

/** The keys of a catalog that belong under `data`. */
const DATA_KEYS: readonly string[] = [...Object.keys(catalogSchema.shape.data.shape), 'certificates'];

/** Finds entries that are outside the `data` of a catalog, where they would be ignored. Other keys can hold anchors. */
function misplacedEntries({ schema, whole }: SiteDocument): InputIssue[] {
  if (schema !== undefined && schema !== PKI_CATALOG_SCHEMA) return [];
  const keysOf = (value: unknown): string[] => (typeof value === 'object' && value ? Object.keys(value) : []);
  const paths = Object.entries(whole).flatMap(([key, value]) => {
    if (DATA_KEYS.includes(key)) return [key];
    if (/^(x-|[._])/.test(key) || (key === 'data' && schema !== undefined)) return [];
    return keysOf(value).flatMap((inner) => (DATA_KEYS.includes(inner) ? [`${key}.${inner}`] : []));
  });
  const expected = `this key under "data" of a document with "schema: ${PKI_CATALOG_SCHEMA}"; check its indentation`;
  return paths.map((path) => ({ path, line: lineOf(whole, path), value: undefined, source: '…', expected }));
}

/** @throws {InvalidInput} if there is no catalog, or with the errors of the first file that has an invalid one */
export async function catalogsIn(
  files: readonly string[],
  documents: readonly SiteDocument[],
): Promise<CatalogInFile[]> {
  const catalogs: CatalogInFile[] = [];
  for (const [file, own] of Map.groupBy(documents, (one) => one.file)) {
    const misplaced = own.flatMap(misplacedEntries);
    await validateAll(file, [
      ...own
        .filter(({ schema }) => schema === PKI_CATALOG_SCHEMA)
        .map(
          ({ whole }) =>
            () =>
              catalogs.push({ file, written: whole, catalog: parse(catalogSchema, whole, file) }),
        ),
      () => {
        if (misplaced.length > 0) throw new InvalidInput(file, misplaced);
      },
    ]);
  }
  if (catalogs.length > 0) return catalogs;
  const expected = `"${PKI_CATALOG_SCHEMA}" in one of its documents`;
  const [first] = documents;
  const issue = { path: 'schema', line: lineOf(first?.whole, 'schema'), value: first?.schema, expected };
  throw new InvalidInput(files.join(', '), [issue]);
}

/** Reads documents for `pki issue`. @throws {InvalidInput} */
export async function readSiteDocuments(files: readonly string[]): Promise<SiteDocument[]> {
  const documents = await readDocuments(files);
  assertUsableDocuments(documents);
  return documents;
}

/** @throws {InvalidInput} for a document that cannot be skipped without issuing the wrong thing */
export function assertUsableDocuments(documents: readonly SiteDocument[]): void {
  for (const { file, schema, name, data, whole } of documents) {
    const refuse = (path: string, value: unknown, expected: string): never => {
      throw new InvalidInput(file, [{ path, line: lineOf(whole, path), value, expected }]);
    };
    const { substitutions } = whole.metadata ?? {};
    const wrapped = (data as { readonly managedDocument?: WrittenDocument } | undefined)?.managedDocument
      ?.schema;
    if (schema !== PKI_CATALOG_SCHEMA && /pki.?catalog/i.test(String(schema)))
      refuse('schema', schema, `"${PKI_CATALOG_SCHEMA}"`);
    if (schema === PKI_CATALOG_SCHEMA && Array.isArray(substitutions) && substitutions.length > 0)
      refuse(
        'metadata.name',
        name,
        'a catalog without "substitutions": render it with Deckhand or Pegleg first',
      );
    if (/^deckhand\/(Certificate|PublicKey|PrivateKey)/.test(String(wrapped)))
      refuse('metadata.name', name, `a plain ${String(wrapped)} document: decrypt it with Pegleg first`);
  }
}

const NODE_SCHEMA = 'promenade/KubernetesNode/v1';
const GENESIS_SCHEMA = 'promenade/Genesis/v1';
const nodeSchema = z.object({
  data: z.object({ hostname: z.string(), ip: z.string().optional(), external_ip: z.string().optional() }),
});

/** The nodes that the documents define. A genesis node alone does not count: such a site defines the others elsewhere. */
export function nodesInDocuments(documents: readonly SiteDocument[]): KnownNode[] {
  if (!documents.some(({ schema }) => schema === NODE_SCHEMA)) return [];
  const nodes = documents
    .filter(({ schema }) => schema === NODE_SCHEMA || schema === GENESIS_SCHEMA)
    .map(({ file, whole }) => parse(nodeSchema, whole, file).data);
  // The genesis node usually has both kinds of document.
  return [...Map.groupBy(nodes, ({ hostname }) => hostname)].map(([hostname, same]) => ({
    names: [hostname],
    addresses: [
      ...new Set(same.flatMap(({ ip, external_ip: external }) => [ip ?? [], external ?? []].flat())),
    ],
  }));
}

/**
 * Reads the PKI certificate catalogues in a YAML file and converts them to service credentials.
 *
 * @throws {InvalidInput} if the file contains no catalogue or an invalid one
 */
export const readPkiCatalogs = async (file: string): Promise<ConvertedCertificate[]> =>
  (await catalogsIn([file], await readDocuments([file]))).flatMap(({ catalog }) => convertCatalog(catalog));

/** Renders the converted catalogue as YAML to paste under a service in `services.yml`. */
export const renderConvertedCatalog = (converted: readonly ConvertedCertificate[]): string =>
  [
    ...converted.map(
      ({ document, becomes, without }) =>
        `# ${document} → ${becomes}${without.length > 0 ? `; without ${without.join(', ')}` : ''}`,
    ),
    stringify({ service_credentials: converted.flatMap(({ credential = [] }) => credential) }).trimEnd(),
  ].join('\n');
