/** Decides for each entry of a catalog whether an existing pair is reused, renewed or refused. It changes nothing. */
import { createPrivateKey, createPublicKey, X509Certificate, type KeyObject } from 'node:crypto';
import { DAY } from '../../domain/durations.ts';
import { InvalidInput, type InputIssue } from '../../domain/errors.ts';
import type { CatalogEntry, CertificateEntry } from '../../domain/pki-catalog/entries.ts';
import type { Half, Pair, PairSource } from './pairs.ts';
import { canSignWith, expiryOf, identityOf } from './x509.ts';

/** `--renew` also renews the certificates that expire within this time. */
const RENEW_BEFORE_MS = 30 * DAY;

export interface ExistingPair {
  readonly pair: Pair;
  readonly key: KeyObject;
  /** Absent for a key pair. */
  readonly certificate?: X509Certificate;
}

export type PlannedEntry =
  | { readonly entry: CatalogEntry; readonly action: 'create' }
  | { readonly entry: CatalogEntry; readonly action: 'reuse' | 'renew'; readonly existing: ExistingPair };

export interface PlanOptions {
  readonly renew: boolean;
  readonly now: number;
}

/** Why an existing pair cannot be used. The message completes "expected …". */
class Unusable extends Error {}

const NOUNS = { authority: 'CA', certificate: 'certificate', keypair: 'key pair' } as const;

/**
 * @param sources where to look for existing pairs. If several have one, the first counts, and the keys must be equal.
 * @throws {InvalidInput} naming every pair that exists but cannot be used
 */
export function planEntries(
  entries: readonly CatalogEntry[],
  sources: readonly PairSource[],
  options: PlanOptions,
): PlannedEntry[] {
  const issues: InputIssue[] = [];
  const planned: PlannedEntry[] = [];
  for (const entry of entries) {
    const authority =
      entry.kind === 'certificate'
        ? planned.find((one) => one.entry.kind === 'authority' && one.entry.name === entry.authority)
        : undefined;
    try {
      const existing = findExisting(entry, sources);
      if (existing === undefined) planned.push({ entry, action: 'create' });
      else planned.push({ entry, existing, action: actionFor(entry, existing, authority, options) });
    } catch (error) {
      if (!(error instanceof Unusable)) throw error;
      issues.push({ path: NOUNS[entry.kind], value: entry.name, expected: error.message });
    }
  }
  if (issues.length > 0) throw new InvalidInput('the existing certificates and keys', issues);
  return planned;
}

function findExisting(entry: CatalogEntry, sources: readonly PairSource[]): ExistingPair | undefined {
  const found = sources
    .map((source) => source(entry))
    .filter((halves) => halves.public.pem !== undefined || halves.private.pem !== undefined)
    .map((halves) => ({ ...readPair(entry, halves), where: halves.private.where }));
  const [first] = found;
  const other = found.find(({ key }) => !key.equals(first!.key));
  if (other !== undefined) throw new Unusable(`one key, but ${first?.where} and ${other.where} differ`);
  return first;
}

/** A missing half is never created, because that would break everything that trusts or uses the old pair. */
function readPair({ kind }: CatalogEntry, halves: Pair<Half>): ExistingPair {
  const { public: open, private: secret } = halves;
  if (open.pem === undefined || secret.pem === undefined) {
    const [present, missing] = open.pem === undefined ? [secret, open] : [open, secret];
    throw new Unusable(
      `both halves or neither: ${present.where} exists, but ${missing.where} does not. Restore it, or delete the other half to get a new pair`,
    );
  }
  const pair = { public: open.pem, private: secret.pem };
  const key = parsed(secret, 'an unencrypted private key', () => createPrivateKey(pair.private));
  const certificate =
    kind === 'keypair' ? undefined : parsed(open, 'a certificate', () => new X509Certificate(pair.public));
  const publicKey =
    certificate?.publicKey ?? parsed(open, 'a public key', () => createPublicKey(pair.public));
  const der = (one: KeyObject): Buffer => one.export({ type: 'spki', format: 'der' });
  if (!der(publicKey).equals(der(createPublicKey(key))))
    throw new Unusable(`a matching pair, but ${secret.where} is not the key of ${open.where}`);
  return { pair, key, ...(certificate && { certificate }) };
}

function parsed<T>({ where }: Half, what: string, parse: () => T): T {
  try {
    return parse();
  } catch {
    throw new Unusable(`${what} in PEM format in ${where}`);
  }
}

const dayOf = (certificate: X509Certificate): string =>
  new Date(expiryOf(certificate)).toISOString().slice(0, 10);

/** @param authority the plan for the CA of a certificate; undefined if that CA was refused */
function actionFor(
  entry: CatalogEntry,
  { certificate, key }: ExistingPair,
  authority: PlannedEntry | undefined,
  { renew, now }: PlanOptions,
): 'reuse' | 'renew' {
  if (certificate === undefined) return 'reuse';
  if (entry.kind !== 'certificate') {
    if (!certificate.ca) throw new Unusable('a CA certificate, but this one may not sign others');
    if (!canSignWith(key)) throw new Unusable(`an RSA or ECDSA key, not ${key.asymmetricKeyType}`);
    if (expiryOf(certificate) <= now)
      throw new Unusable(
        `a valid CA, but it expired on ${dayOf(certificate)}. Delete both halves to get a new CA`,
      );
    return 'reuse';
  }
  if (authority === undefined) return 'reuse';
  const problem = issuerProblem(certificate, authority) ?? differenceFromCatalog(entry, certificate, now);
  if (problem !== undefined && !renew)
    throw new Unusable(`${problem}. Add "--renew" to sign it again with the same key`);
  return renew && (problem !== undefined || expiryOf(certificate) < now + RENEW_BEFORE_MS)
    ? 'renew'
    : 'reuse';
}

function issuerProblem(certificate: X509Certificate, authority: PlannedEntry): string | undefined {
  const expected = `a certificate of CA "${authority.entry.name}"`;
  if (authority.action === 'create') return `${expected}, but that CA was not found and would be new`;
  const issuer = authority.existing.certificate!;
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)
    ? undefined
    : `${expected}, but another CA signed it`;
}

function differenceFromCatalog(
  entry: CertificateEntry,
  certificate: X509Certificate,
  now: number,
): string | undefined {
  const { commonName, groups, hosts } = identityOf(certificate);
  const compare = (noun: string, wanted: readonly string[], found: readonly string[]): string[] => [
    ...wanted.filter((one) => !found.includes(one)).map((one) => `lacks ${noun} ${one}`),
    ...found.filter((one) => !wanted.includes(one)).map((one) => `also has ${noun} ${one}`),
  ];
  const differences = [
    ...(commonName === entry.commonName ? [] : [`has the common name "${commonName}"`]),
    ...compare('group', entry.groups, groups),
    ...compare('host', entry.hosts, hosts),
  ];
  if (differences.length > 0)
    return `a certificate that matches the catalog, but it ${differences.join(', ')}`;
  return expiryOf(certificate) > now
    ? undefined
    : `a valid certificate, but it expired on ${dayOf(certificate)}`;
}
