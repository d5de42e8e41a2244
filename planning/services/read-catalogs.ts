/** Reads the YAML documents of a Promenade site: PKICatalogs, nodes, and existing certificates and keys. */
import { stringify } from 'yaml';
import { z } from 'zod';
import { InvalidInput } from '../../domain/errors.ts';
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

/** @throws {InvalidInput} if a file is unreadable or is not YAML */
async function readDocuments(files: readonly string[]): Promise<SiteDocument[]> {
  const documents: SiteDocument[] = [];
  for (const file of files) {
    const bytes = await readUserFile(file, 'the catalogue');
    for (const written of parseYamlDocuments(bytes, file, TEXT_FIELDS)) {
      const whole = (written ?? {}) as WrittenDocument;
      documents.push({ file, schema: whole.schema, name: whole.metadata?.name, data: whole.data, whole });
    }
  }
  return documents;
}

/** @throws {InvalidInput} if there is no catalog, or an invalid one */
export function catalogsIn(files: readonly string[], documents: readonly SiteDocument[]): CatalogInFile[] {
  const catalogs = documents.filter(({ schema }) => schema === PKI_CATALOG_SCHEMA);
  if (catalogs.length > 0)
    return catalogs.map(({ file, whole }) => ({ file, catalog: parse(catalogSchema, whole, file) }));
  const expected = `"${PKI_CATALOG_SCHEMA}" in one of its documents`;
  throw new InvalidInput(files.join(', '), [{ path: 'schema', value: documents[0]?.schema, expected }]);
}

/** Reads documents for `pki issue`. @throws {InvalidInput} for one that cannot be skipped without issuing the wrong thing */
export async function readSiteDocuments(files: readonly string[]): Promise<SiteDocument[]> {
  const documents = await readDocuments(files);
  for (const { file, schema, name, data, whole } of documents) {
    const refuse = (path: string, value: unknown, expected: string): never => {
      throw new InvalidInput(file, [{ path, value, expected }]);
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
  return documents;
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
  catalogsIn([file], await readDocuments([file])).flatMap(({ catalog }) => convertCatalog(catalog));

/** Renders the converted catalogue as YAML to paste under a service in `services.yml`. */
export const renderConvertedCatalog = (converted: readonly ConvertedCertificate[]): string =>
  [
    ...converted.map(
      ({ document, becomes, without }) =>
        `# ${document} → ${becomes}${without.length > 0 ? `; without ${without.join(', ')}` : ''}`,
    ),
    stringify({ service_credentials: converted.flatMap(({ credential = [] }) => credential) }).trimEnd(),
  ].join('\n');
