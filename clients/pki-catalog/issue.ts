/** `pki issue`: checks the catalogs and all existing pairs, then creates what is missing, and only then writes. */
import { createPublicKey, generateKeyPair, X509Certificate, type KeyObject } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { promisify } from 'node:util';
import { ClientError } from '../../connections/errors.ts';
import { catalogEntries, type CatalogEntry } from '../../domain/pki-catalog/entries.ts';
import type { KnownNode } from '../../domain/pki-catalog/hosts.ts';
import { catalogsIn, nodesInDocuments, readSiteDocuments } from '../../planning/services/read-catalogs.ts';
import {
  deckhandFile,
  deckhandPath,
  pairsInDocuments,
  pairsInPemFiles,
  pemFiles,
  writeFiles,
  type Pair,
} from './pairs.ts';
import { planEntries, type PlannedEntry } from './plan.ts';
import { expiryOf, signAuthority, signEntry, type Authority } from './x509.ts';

export interface IssueOptions {
  readonly out: string;
  readonly format: 'pem' | 'deckhand';
  readonly renew?: boolean | undefined;
  /** Write nothing. */
  readonly plan?: boolean | undefined;
  /** The nodes that the catalogs may name, in addition to those that the files define. */
  readonly nodes?: readonly KnownNode[] | undefined;
}

export type IssuedEntry = CatalogEntry & {
  readonly action: 'create' | 'reuse' | 'renew';
  /** Absent for a key pair, and for a certificate that `--plan` has not signed. */
  readonly expiresAt?: string;
};

/** @throws {InvalidInput} before anything is written, if a catalog or an existing pair cannot be used */
export async function issueCatalogs(
  files: readonly string[],
  options: IssueOptions,
  now = Date.now(),
): Promise<IssuedEntry[]> {
  const { out, format, renew = false } = options;
  const documents = await readSiteDocuments(files);
  const nodes = [...(options.nodes ?? []), ...nodesInDocuments(documents)];
  const entries = catalogEntries(await catalogsIn(files, documents), nodes.length > 0 ? nodes : undefined);
  if (out === '' || (existsSync(out) && !statSync(out).isDirectory()))
    throw new ClientError('usage', `Cannot write to "${out}"`, { expectation: 'a folder in "--out"' });
  const written = existsSync(deckhandPath(out)) ? await readSiteDocuments([deckhandPath(out)]) : [];
  // Both formats are read, so that a change of format does not create new CAs.
  const inOutput = [pairsInPemFiles(out), pairsInDocuments(written)];
  const sources = [...(format === 'pem' ? inOutput : inOutput.toReversed()), pairsInDocuments(documents)];
  const planned = planEntries(entries, sources, { renew, now });
  if (options.plan)
    return planned.map((one) => summaryOf(one, one.action === 'reuse' ? one.existing.pair : undefined));
  const pairs = await createPairs(planned, now);
  const issued = planned.map(({ entry }, at) => ({ ...entry, pair: pairs[at]! }));
  writeFiles(format === 'pem' ? pemFiles(out, issued) : [deckhandFile(out, issued, written)]);
  return planned.map((one, at) => summaryOf(one, pairs[at]));
}

function summaryOf({ entry, action }: PlannedEntry, pair: Pair | undefined): IssuedEntry {
  if (pair === undefined || entry.kind === 'keypair') return { ...entry, action };
  return { ...entry, action, expiresAt: new Date(expiryOf(new X509Certificate(pair.public))).toISOString() };
}

async function createPairs(planned: readonly PlannedEntry[], now: number): Promise<Pair[]> {
  const keys = await Promise.all(
    planned.map((one) => (one.action === 'create' ? newKey(one.entry) : one.existing.key)),
  );
  const authorities = new Map<string, Authority>();
  const publicHalf = (entry: CatalogEntry, key: KeyObject): string => {
    if (entry.kind === 'certificate') return signEntry(entry, key, authorities.get(entry.authority)!, now);
    if (entry.kind === 'authority') return signAuthority(entry.name, key, now);
    return createPublicKey(key).export({ type: 'spki', format: 'pem' }).toString();
  };
  return planned.map((one, at) => {
    const key = keys[at]!;
    const pair = {
      public: one.action === 'reuse' ? one.existing.pair.public : publicHalf(one.entry, key),
      private:
        one.action === 'create'
          ? key.export({ type: 'pkcs8', format: 'pem' }).toString()
          : one.existing.pair.private,
    };
    if (one.entry.kind === 'authority')
      authorities.set(one.entry.name, { key, certificate: new X509Certificate(pair.public) });
    return pair;
  });
}

const newKey = async ({ kind }: CatalogEntry): Promise<KeyObject> =>
  (await promisify(generateKeyPair)('rsa', { modulusLength: kind === 'authority' ? 3072 : 2048 })).privateKey;
