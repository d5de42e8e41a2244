/**
 * Secrets among a zone's initial resources. The stored document, whose hash is in the plan, has only a placeholder for each. The
 * client seals the real objects with KMS, and the signer hands them to the zone's border like the secrets of a service.
 */
import { z } from 'zod';
import type { KubernetesObject, ResourceSource } from './initial-resources.ts';

/** The id under which a border asks the signer for them. No service can have this name. */
export const RESOURCE_SECRETS = 'initial_resources';

/** Under `secrets/`, which the signer may read. No service's secret name can map to this folder. */
export const resourceSecretsFolder = (zone: string): string => `secrets/resources/${zone}/`;
export const resourceSecretsKey = (zone: string): string => `${resourceSecretsFolder(zone)}objects.sealed`;

/** The decrypted content: for each entry's digest, a JSON list of its sealed objects. */
export const resourceSecretsSchema = z.record(z.string(), z.string());

/** Limit on the JSON size of the sealed objects of all entries together. */
export const MAX_SEALED_BYTES = 16 * 2 ** 20;

/** An empty service account token holds nothing secret: Kubernetes fills it. */
export const isSecret = ({ apiVersion, kind, type, data, stringData }: KubernetesObject): boolean =>
  kind === 'Secret' &&
  !apiVersion.includes('/') &&
  (type !== 'kubernetes.io/service-account-token' || Boolean(data ?? stringData));

const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * The placeholder to store for an object of an entry that has Secrets, or `undefined` if it needs no sealing. A Secret keeps
 * only its name, type and keys. Its annotations are dropped, because the one from `kubectl apply` repeats the content.
 */
export function placeholderFor(object: KubernetesObject): KubernetesObject | undefined {
  if (!isSecret(object)) return withoutDerived(object) as KubernetesObject | undefined;
  const { apiVersion, kind, metadata, type, data, stringData } = object;
  const keys = [data, stringData].flatMap((map) => (isMap(map) ? Object.keys(map) : []));
  return {
    apiVersion,
    kind,
    metadata: { name: metadata.name, namespace: metadata.namespace },
    type,
    keys: keys.toSorted(),
  };
}

/**
 * Charts derive two things from their Secrets: checksums in annotations and labels, against which a guess could be tested, and
 * the `caBundle` of a generated CA. Both change with each rendering if the Secret is random.
 *
 * @returns `undefined` if the value has neither
 */
function withoutDerived(value: unknown, field = '', parent = ''): unknown {
  if (typeof value === 'string') {
    const isChecksum =
      /^(annotations|labels)$/.test(parent) && (/checksum/i.test(field) || /^[0-9a-f]{32,}$/.test(value));
    return isChecksum || field === 'caBundle' ? '(sealed)' : undefined;
  }
  if (typeof value !== 'object' || value === null) return undefined;
  const entries = Object.entries(value as Record<string, unknown>);
  const changed = entries.map(([key, item]) => withoutDerived(item, key, field));
  if (changed.every((item) => item === undefined)) return undefined;
  const merged = entries.map(([key, item], at) => [key, changed[at] ?? item] as const);
  return Array.isArray(value) ? merged.map(([, item]) => item) : Object.fromEntries(merged);
}

const WITHHELD = 'zonewright.dev/withheld';

/** Hides a chart's values. They can contain secrets, and the zone spec is saved in histories and in the manifest. */
export const withValuesWithheld = (source: ResourceSource): ResourceSource =>
  source.values === undefined ? source : { ...source, values: { [WITHHELD]: true } };

export const hasValuesWithheld = (source: ResourceSource | undefined): boolean =>
  source?.values?.[WITHHELD] !== undefined;
