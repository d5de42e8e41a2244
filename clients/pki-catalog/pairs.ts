/** Where the two halves of a CA, certificate or key pair are kept: in PEM files, or in Deckhand documents. */
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { stringify } from 'yaml';
import { ClientError } from '../../connections/errors.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { CatalogEntry } from '../../domain/pki-catalog/entries.ts';
import type { SiteDocument } from '../../planning/services/read-catalogs.ts';
import { draftOf, writeDraft } from '../../connections/atomic-write.ts';

/** `public` is a certificate, or the public key of a key pair. */
export interface Pair<T = string> {
  readonly public: T;
  readonly private: T;
}

export interface Half {
  /** The file, or the document and its file, for messages. */
  readonly where: string;
  /** Undefined if this half does not exist. */
  readonly pem: string | undefined;
}

type EntryName = Pick<CatalogEntry, 'kind' | 'name'>;
export type PairSource = (entry: EntryName) => Pair<Half>;
export type IssuedPair = EntryName & { readonly pair: Pair };

export interface OutputFile {
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

const LAYOUT = {
  authority: {
    folder: 'authorities',
    suffix: 'crt',
    kinds: ['CertificateAuthority', 'CertificateAuthorityKey'],
  },
  certificate: { folder: 'certificates', suffix: 'crt', kinds: ['Certificate', 'CertificateKey'] },
  keypair: { folder: 'keypairs', suffix: 'pub', kinds: ['PublicKey', 'PrivateKey'] },
} as const;

const mapPair = <A, B>(pair: Pair<A>, map: (half: A) => B): Pair<B> => ({
  public: map(pair.public),
  private: map(pair.private),
});

function pemPaths(out: string, { kind, name }: EntryName): Pair {
  const { folder, suffix } = LAYOUT[kind];
  return { public: join(out, folder, `${name}.${suffix}`), private: join(out, folder, `${name}.key`) };
}

const schemasOf = ({ kind }: EntryName): Pair =>
  mapPair({ public: LAYOUT[kind].kinds[0], private: LAYOUT[kind].kinds[1] }, (one) => `deckhand/${one}/v1`);

export const pairsInPemFiles =
  (out: string): PairSource =>
  (entry) =>
    mapPair(pemPaths(out, entry), (path) => ({ where: `"${path}"`, pem: readIfPresent(path) }));

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw new ClientError('usage', `Cannot read "${path}"`, { cause });
  }
}

export const pairsInDocuments =
  (documents: readonly SiteDocument[]): PairSource =>
  (entry) =>
    mapPair(schemasOf(entry), (schema) => {
      const found = documents.filter((one) => one.schema === schema && one.name === entry.name);
      const [first] = found;
      const other = found.find(({ data }) => data !== first?.data);
      if (first && other) {
        const expected = `one such document, but "${first.file}" has another with different data`;
        throw new InvalidInput(other.file, [{ path: schema, value: entry.name, expected }]);
      }
      return first === undefined
        ? { where: `the ${schema} document`, pem: undefined }
        : { where: `the ${schema} document in "${first.file}"`, pem: String(first.data) };
    });

export const pemFiles = (out: string, pairs: readonly IssuedPair[]): OutputFile[] =>
  pairs.flatMap((entry) => [
    { path: pemPaths(out, entry).private, text: entry.pair.private, mode: 0o600 },
    { path: pemPaths(out, entry).public, text: entry.pair.public, mode: 0o644 },
  ]);

export const deckhandPath = (out: string): string => join(out, 'certificates.yaml');

/** Renders the pairs as Deckhand documents. Of the file's `existing` documents, only changed ones are replaced. */
export function deckhandFile(
  out: string,
  pairs: readonly IssuedPair[],
  existing: readonly SiteDocument[],
): OutputFile {
  const documents = new Map(
    existing.map(({ schema, name, whole }, at) => [
      `${String(schema)} ${typeof name === 'string' ? name : at}`,
      whole,
    ]),
  );
  for (const { kind, name, pair } of pairs)
    for (const half of ['public', 'private'] as const) {
      const schema = schemasOf({ kind, name })[half];
      const metadata = {
        schema: 'metadata/Document/v1',
        name,
        layeringDefinition: { abstract: false, layer: 'site' },
        storagePolicy: 'cleartext',
      };
      const id = `${schema} ${name}`;
      documents.set(id, { schema, metadata, ...documents.get(id), data: pair[half] });
    }
  const text = [...documents.values()].map((one) => `---\n${stringify(one, { version: '1.1' })}`).join('');
  return { path: deckhandPath(out), text, mode: 0o600 };
}

/** Writes the files that differ. All are written under other names first, so that a full disk leaves no half pair. */
export function writeFiles(files: readonly OutputFile[]): void {
  const changed = files.filter(({ path, text }) => readIfPresent(path) !== text);
  let current = '';
  try {
    using cleanUp = new DisposableStack();
    const drafts = changed.map(({ path, text, mode }) => {
      current = path;
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      const draft = cleanUp.use(draftOf(path));
      writeDraft(draft, text, { mode });
      return { path, draft };
    });
    for (const { path, draft } of drafts) {
      current = path;
      draft.commit();
    }
  } catch (cause) {
    throw new ClientError('usage', `Cannot write "${current}"`, { cause });
  }
}
