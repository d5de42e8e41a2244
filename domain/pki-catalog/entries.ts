/** Turns PKICatalogs into the list of CAs, certificates and key pairs to issue. */
import type { z } from 'zod';
import { InvalidInput, type InputIssue } from '../errors.ts';
import { isEqualJson } from '../hash.ts';
import { lineOf } from '../input/line-numbers.ts';
import type { catalogSchema, CatalogCertificate } from '../services/spec/pki-catalog.ts';
import {
  canonicalHost,
  hostSyntaxProblem,
  namesOfService,
  serviceNameProblem,
  unknownHostProblem,
  unknownKubeletProblem,
  type KnownNode,
} from './hosts.ts';

export interface CertificateEntry {
  readonly kind: 'certificate';
  readonly name: string;
  /** The name of the CA that signs it. */
  readonly authority: string;
  readonly commonName: string;
  /** The subject's organizations, which Kubernetes reads as groups. */
  readonly groups: readonly string[];
  /** The subject alternative names. */
  readonly hosts: readonly string[];
}

export type CatalogEntry =
  CertificateEntry | { readonly kind: 'authority' | 'keypair'; readonly name: string };

export interface CatalogInFile {
  readonly file: string;
  readonly catalog: z.output<typeof catalogSchema>;
  /** The document as it was read, for line numbers. */
  readonly written?: unknown;
}

/** Records an issue if `expected` is set. */
type Check = (path: string, value: string, expected: string | undefined) => void;

/** Names become file names. */
const nameProblem = (name: string): string | undefined =>
  /^[a-z0-9][\w.-]{0,99}$/i.test(name) ? undefined : 'a name of up to 100 letters, digits, ".", "_" and "-"';

const subjectProblem = (text: string): string | undefined =>
  text !== '' && text === text.trim() && !/\p{C}/u.test(text)
    ? undefined
    : 'text that is not empty, without control characters or surrounding spaces';

/**
 * Merges catalogs, which can add certificates to each other's CAs. A CA comes before its certificates.
 *
 * @param nodes if given, a certificate may name no other node
 * @throws {InvalidInput} with every problem in the catalogs
 */
export function catalogEntries(
  catalogs: readonly CatalogInFile[],
  nodes?: readonly KnownNode[],
): CatalogEntry[] {
  const issues: InputIssue[] = [];
  const entries = new Map<string, CatalogEntry>();
  const add = (check: Check, path: string, entry: CatalogEntry): void => {
    // Some file systems ignore case.
    const id = `${entry.kind} ${entry.name.toLowerCase()}`;
    const isTaken = entries.has(id) && !isEqualJson(entries.get(id), entry);
    check(path, entry.name, isTaken ? 'a name that no other entry has' : nameProblem(entry.name));
    if (!isTaken) entries.set(id, entry);
  };
  const files = [...new Set(catalogs.map(({ file }) => file))];
  for (const { file, catalog, written } of catalogs) {
    const prefix = files.length > 1 ? `${file}: ` : '';
    const check: Check = (path, value, expected) =>
      void (expected && issues.push({ path: prefix + path, line: lineOf(written, path), value, expected }));
    for (const [authority, { certificates }] of Object.entries(catalog.data.certificate_authorities)) {
      add(check, 'data.certificate_authorities', { kind: 'authority', name: authority });
      for (const [at, certificate] of certificates.entries()) {
        const path = `data.certificate_authorities.${authority}.certificates[${at}]`;
        checkCertificate(certificate, nodes, (key, ...rest) => check(`${path}.${key}`, ...rest));
        add(check, `${path}.document_name`, certificateEntry(authority, certificate));
      }
    }
    for (const [at, { name }] of catalog.data.keypairs.entries())
      add(check, `data.keypairs[${at}].name`, { kind: 'keypair', name });
  }
  if (entries.size === 0) issues.push({ path: 'data', value: {}, expected: 'a CA or a key pair to issue' });
  if (issues.length > 0) throw new InvalidInput(files.join(', '), issues);
  return [...entries.values()];
}

function checkCertificate(
  certificate: CatalogCertificate,
  nodes: readonly KnownNode[] | undefined,
  check: Check,
): void {
  const { common_name: commonName, groups, hosts, kubernetes_service_names: services } = certificate;
  check(
    'common_name',
    commonName,
    subjectProblem(commonName) ?? (nodes && unknownKubeletProblem(commonName, nodes)),
  );
  for (const [at, group] of groups.entries()) check(`groups[${at}]`, group, subjectProblem(group));
  for (const [at, host] of hosts.entries())
    check(
      `hosts[${at}]`,
      host,
      hostSyntaxProblem(host) ?? (nodes && unknownHostProblem(host, commonName, nodes)),
    );
  for (const [at, name] of services.entries())
    check(`kubernetes_service_names[${at}]`, name, serviceNameProblem(name));
}

const certificateEntry = (authority: string, certificate: CatalogCertificate): CertificateEntry => ({
  kind: 'certificate',
  name: certificate.document_name,
  authority,
  commonName: certificate.common_name,
  groups: [...new Set(certificate.groups)],
  hosts: [
    ...new Set(
      [...certificate.hosts, ...certificate.kubernetes_service_names.flatMap(namesOfService)].map(
        canonicalHost,
      ),
    ),
  ],
});
