/** The versions of secrets in the zone store, and which version a service gets. */
import { z } from 'zod';
import { InvalidInput, type InputIssue } from '../../errors.ts';
import { nearestWord } from '../../text/spelling.ts';
import { secretNamesUsedByMetricGates } from './gate-secrets.ts';
import { secretName, secretVersion, type Secret } from '../spec/secrets.ts';
import type { ServiceSpec } from '../spec/service.ts';
import type { ServicesSpec } from '../spec/spec.ts';

const valueSchema = z.object({
  version: secretVersion,
  setAt: z.iso.datetime(),
  setBy: z.string(),
  /** The KMS ciphertext, bound to this object's key. Read access to the zone store does not reveal the value. */
  sealed: z.base64(),
});
export type SealedValue = z.output<typeof valueSchema>;
export type SecretVersion = Omit<SealedValue, 'sealed'>;

/** `secrets/<name>.json`, for all zones of the environment. */
export const storedSecretSchema = z.object({
  format: z.literal(1),
  /** The encrypted versions of the secret, oldest first. */
  values: z.array(valueSchema).min(1),
});
export type StoredSecret = z.output<typeof storedSecretSchema>;

export const SECRETS_FOLDER = 'secrets/';
export const secretKey = (name: string): string => `${SECRETS_FOLDER}${name}.json`;

/** The names of the secrets that are stored under these object keys. */
export const secretNamesInKeys = (keys: readonly string[]): string[] =>
  keys
    .map((key) => key.slice(SECRETS_FOLDER.length, -'.json'.length))
    .filter((name) => secretName.safeParse(name).success);

/** The encryption context of a secret. A ciphertext that is copied to another object cannot be decrypted. */
export const secretEncryptionContext = (bucket: string, name: string): string =>
  `${bucket}/${secretKey(name)}`;

/** The largest plaintext that KMS encrypts directly. */
export const MAX_SECRET_BYTES = 4_096;

/** The number of recent versions that are kept for rollbacks. */
const KEPT_VERSIONS = 10;

/**
 * Adds a version and drops old ones. A version in use is kept regardless of age, because running instances request it
 * again after a reboot or on another node.
 */
export const withSecretVersion = (
  stored: StoredSecret | undefined,
  value: SealedValue,
  inUse: ReadonlySet<string>,
): StoredSecret => {
  const values = [...(stored?.values ?? []), value];
  return {
    ...stored,
    format: 1,
    values: values.filter(({ version }, at) => at >= values.length - KEPT_VERSIONS || inUse.has(version)),
  };
};

/** The existing versions by secret name, oldest first. */
export type SecretVersionsByName = Readonly<Record<string, readonly string[]>>;

/**
 * Sets the version of each secret of these services: the latest, unless the file pins one.
 *
 * @param where how to name the services in messages, e.g. their file
 * @throws {InvalidInput} naming each secret or version that does not exist
 */
export function resolveSecretVersions(
  services: ServicesSpec,
  known: SecretVersionsByName,
  where: string,
): ServicesSpec {
  const issues: InputIssue[] = [];
  const latest = (one: Secret, path: string): Secret => {
    const versions = versionsOf(one.name, known) ?? [];
    const { version = versions.at(-1) } = one;
    if (version !== undefined && versions.includes(version)) return { ...one, version };
    issues.push(issueOf(one, path, known));
    return one;
  };
  const given = Object.entries(services).map(([service, { secrets, ...spec }]) => [
    service,
    secrets === undefined
      ? spec
      : { ...spec, secrets: secrets.map((one, at) => latest(one, `${service}.secrets[${at}]`)) },
  ]);
  for (const [service, spec] of Object.entries(services))
    for (const name of secretNamesUsedByMetricGates([spec]).filter(
      (each) => versionsOf(each, known) === undefined,
    ))
      issues.push(issueOf({ name }, `${service}.strategy.gate.auth.secret`, known));
  if (issues.length > 0) throw new InvalidInput(where, issues);
  return Object.fromEntries(given) as ServicesSpec;
}

const versionsOf = (name: string, known: SecretVersionsByName) =>
  Object.hasOwn(known, name) ? known[name] : undefined;

function issueOf(
  { name, version }: Pick<Secret, 'name' | 'version'>,
  path: string,
  known: SecretVersionsByName,
): InputIssue {
  const versions = versionsOf(name, known);
  if (versions !== undefined) {
    const expected = `an existing version: ${versions.join(', ')}; leave it out for the latest`;
    return { path: `${path}.version`, value: version, expected };
  }
  const nearest = nearestWord(name, Object.keys(known));
  const expected =
    nearest === undefined
      ? `a secret that exists: "zonewright secret set ${name}" creates it`
      : `a secret that exists; did you mean "${nearest}"?`;
  return { path, value: name, expected };
}

/** Throws `InvalidInput` if a secret or OAuth 2.0 client has no version: the approved plan must determine what runs. */
export function assertSecretVersions(service: string, spec: ServiceSpec): void {
  const issues = (['secrets', 'oauth2_clients'] as const).flatMap((field) =>
    (spec[field] ?? []).flatMap(({ version }, at) =>
      version === undefined
        ? [
            {
              path: `${service}.${field}[${at}].version`,
              value: undefined,
              expected: 'an explicit version',
            },
          ]
        : [],
    ),
  );
  if (issues.length > 0) throw new InvalidInput(`service "${service}"`, issues);
}
