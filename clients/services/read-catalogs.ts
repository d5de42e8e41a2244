import { stringify } from 'yaml';
import { InvalidInput } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import {
  PKI_CATALOG_SCHEMA,
  catalogSchema,
  convertCatalog,
  type ConvertedCertificate,
} from '../../domain/services/spec/pki-catalog.ts';
import { parseYamlDocuments } from '../../domain/input/yaml.ts';
import { readUserFile } from '../yaml-file.ts';

/**
 * Reads the PKI certificate catalogues in a YAML file and converts them to service credentials.
 *
 * @throws {InvalidInput} if the file contains no catalogue or an invalid one
 */
export async function readPkiCatalogs(file: string): Promise<ConvertedCertificate[]> {
  const bytes = await readUserFile(file, 'the catalogue');
  const documents = parseYamlDocuments(bytes, file, catalogSchema) as ({
    readonly schema?: unknown;
  } | null)[];
  const catalogs = documents.filter((document) => document?.schema === PKI_CATALOG_SCHEMA);
  if (catalogs.length > 0)
    return catalogs.flatMap((catalog) => convertCatalog(parse(catalogSchema, catalog, file)));
  throw new InvalidInput(file, [
    {
      path: 'schema',
      value: documents[0]?.schema,
      expected: `"${PKI_CATALOG_SCHEMA}" in one of its documents`,
    },
  ]);
}

/** Renders the converted catalogue as YAML to paste under a service in `services.yml`. */
export const renderConvertedCatalog = (converted: readonly ConvertedCertificate[]): string =>
  [
    ...converted.map(
      ({ document, becomes, without }) =>
        `# ${document} → ${becomes}${without.length > 0 ? `; without ${without.join(', ')}` : ''}`,
    ),
    stringify({ service_credentials: converted.flatMap(({ credential = [] }) => credential) }).trimEnd(),
  ].join('\n');
