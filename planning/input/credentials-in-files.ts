/** Keeps credentials in the URLs of users' files out of workflow histories, plans and the zone store. */
import { printWarning } from '../../connections/warnings.ts';
import { InvalidInput } from '../../domain/errors.ts';
import type { Recipe } from '../../domain/recipe.ts';
import type { ServicesSpec } from '../../domain/services/spec/spec.ts';
import {
  findUrlCredentials,
  withoutCredentials,
  type FoundCredential,
} from '../../domain/text/url-credentials.ts';
import { hasRedactedChartValues, redactChartValues } from '../../domain/zone/kubernetes/resource-secrets.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';

type Warn = (line: string) => void;

/** The environment variable with which a user accepts that these credentials are stored. */
const ALLOW_VARIABLE = 'ZONEWRIGHT_ALLOW_URL_CREDENTIALS';

const EXPECTED =
  'a URL without a password or token, because the URL is saved in Temporal histories and the zone store';

/** What to advise instead of a credential in a URL, keyed by a pattern for the value's path in the zone file. */
const ZONE_ALTERNATIVES: readonly (readonly [path: RegExp, alternative: string])[] = [
  [/^alerts\b/, 'put this Alertmanager receiver into "alertmanager.yml" of your recipe instead'],
  [/^resources\[\d+\]\.chart$/, 'log in with "helm registry login" instead'],
  [
    /^resources\b/,
    'put the credential into a Secret in a Kubernetes manifest, and have the Helm chart read that Secret',
  ],
  [/^https\b/, 'the ACME client authenticates with its account key'],
];
const SERVICE_ALTERNATIVE =
  'store the credential with "zonewright secret set", list it under "secrets", and read it from /run/secrets';

function refuse(
  file: string,
  found: readonly FoundCredential[],
  alternativeFor: (path: string) => string | undefined,
): void {
  if (found.length === 0) return;
  if (process.env[ALLOW_VARIABLE] === '1') {
    for (const { path } of found)
      printWarning(
        `warning: ${file}: ${path} has a credential in a URL, which will be saved in Temporal histories and the zone store`,
      );
    return;
  }
  const issues = found.map(({ path, value }) => {
    const advice = [EXPECTED, alternativeFor(path), `${ALLOW_VARIABLE}=1 accepts it as it is`];
    return { path, value, expected: advice.filter(Boolean).join('; ') };
  });
  throw new InvalidInput(file, issues);
}

/**
 * Returns the credentials that are not stored yet. A credential that an earlier release already stored only causes a
 * warning, because rejecting it would block every change.
 */
function notStoredYet(
  found: readonly FoundCredential[],
  stored: unknown,
  file: string,
  warn: Warn,
): FoundCredential[] {
  const known = new Set(findUrlCredentials(stored).map(({ value }) => value));
  for (const { path } of found.filter(({ value }) => known.has(value)))
    warn(
      `warning: ${file}: ${path} has a credential in a URL, which is already saved in Temporal histories and the zone store; revoke the credential and use a secret`,
    );
  return found.filter(({ value }) => !known.has(value));
}

const zoneAlternative = (path: string): string | undefined =>
  ZONE_ALTERNATIVES.find(([pattern]) => pattern.test(path))?.[1];

export const isChartUrl = (chart: string | undefined): chart is string => /^https?:\/\//.test(chart ?? '');

/** Removes credentials from the Helm chart URLs in a zone spec. Only the client needs them, to download the charts. */
export function withoutChartCredentials(spec: ZoneSpec): ZoneSpec {
  if (spec.resources === undefined) return spec;
  const resources = spec.resources.map((source) =>
    isChartUrl(source.chart) ? { ...source, chart: withoutCredentials(source.chart) } : source,
  );
  return { ...spec, resources };
}

/** @throws {InvalidInput} listing each URL in a new zone's spec whose credential would be stored */
export function assertNoUrlCredentialsInZone(spec: ZoneSpec, file: string): void {
  refuse(file, findUrlCredentials(withoutChartCredentials(spec)), zoneAlternative);
}

/**
 * Prepares a zone file's spec for an update, without chart credentials.
 *
 * @param stored the spec in the zone's manifest
 * @throws {InvalidInput} listing each URL with a credential that is not already stored
 */
export function prepareZoneSpecForUpdate(
  written: ZoneSpec,
  stored: ZoneSpec,
  file: string,
  warn: Warn,
): ZoneSpec {
  const wanted = withoutChartCredentials(written);
  const resources = wanted.resources?.map((given) => {
    const before = stored.resources?.find(({ name }) => name === given.name);
    const source = hasRedactedChartValues(before) ? redactChartValues(given) : given;
    // Earlier releases stored chart URLs with their credentials. That alone must not count as a change.
    const chart = before?.chart;
    return isChartUrl(chart) && withoutCredentials(chart) === source.chart ? { ...source, chart } : source;
  });
  const spec = resources === undefined ? wanted : { ...wanted, resources };
  refuse(file, notStoredYet(findUrlCredentials(spec), stored, file, warn), zoneAlternative);
  return spec;
}

/** @throws {InvalidInput} listing each URL with a credential that is not already in the service's recorded spec */
export function assertNoUrlCredentialsInServices(
  services: ServicesSpec,
  recorded: Readonly<Record<string, { readonly spec: unknown }>>,
  file: string,
  warn: Warn,
): void {
  const found = Object.entries(services).flatMap(([name, spec]) =>
    notStoredYet(findUrlCredentials(spec, name), recorded[name]?.spec, file, warn),
  );
  refuse(file, found, (path) =>
    path.includes('.from.') ? 'have the pods read it from a Secret' : SERVICE_ALTERNATIVE,
  );
}

/**
 * Strips credentials from a recipe's file URLs. The client has already downloaded the files, so the builder needs none.
 *
 * @throws {InvalidInput} listing each boot test command that has a credential in a URL
 */
export function withoutRecipeCredentials(recipe: Recipe, file: string): Recipe {
  refuse(
    file,
    findUrlCredentials(recipe.test, 'test'),
    () => 'list the URL under "files" in the recipe instead',
  );
  const files = recipe.files.map((one) =>
    one.url === undefined ? one : { ...one, url: withoutCredentials(one.url) },
  );
  return { ...recipe, files };
}
