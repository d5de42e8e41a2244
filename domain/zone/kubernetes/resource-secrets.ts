/**
 * Secrets among a zone's initial resources. The stored document, whose hash is in the plan, has only a placeholder for each. The
 * client seals the real objects with KMS, and the signer hands them to the zone's border like the secrets of a service.
 */
import { z } from 'zod';
import type { KubernetesObject, ResourceSource } from './initial-resources.ts';

/** The id under which a border asks the signer for them. No service can have this name. */
export const RESOURCE_SECRETS = 'initial_resources';

/** Below `secrets/`, which the signer may read, but out of reach of the names that services can give. */
export const resourceSecretsFolder = (zone: string): string => `secrets/resources/${zone}/`;
export const resourceSecretsKey = (zone: string): string => `${resourceSecretsFolder(zone)}objects.sealed`;

/** The unsealed text: by the digest of each entry, a JSON list of its sealed objects. */
export const resourceSecretsSchema = z.record(z.string(), z.string());

/** Of the sealed objects of all entries, as JSON. */
export const MAX_SEALED_BYTES = 16 * 2 ** 20;

/** An empty service account token holds nothing secret: Kubernetes fills it. */
export const isSecret = ({ apiVersion, kind, type, data, stringData }: KubernetesObject): boolean =>
  kind === 'Secret' &&
  !apiVersion.includes('/') &&
  (type !== 'kubernetes.io/service-account-token' || Boolean(data ?? stringData));

const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/**
 * What the stored document has in place of an object of an entry with Secrets; `undefined` if it needs no sealing. A Secret
 * keeps its name, type and keys. Its annotations go too, since that of `kubectl apply` repeats the content.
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

/** A chart's values may be the content of its Secrets, and histories and the manifest keep the zone's specification. */
export const withValuesWithheld = (source: ResourceSource): ResourceSource =>
  source.values === undefined ? source : { ...source, values: { [WITHHELD]: true } };

export const hasValuesWithheld = (source: ResourceSource | undefined): boolean =>
  source?.values?.[WITHHELD] !== undefined;
