/**
 * Handling of Kubernetes Secrets among a zone's initial resources. The stored document, whose hash is in the plan, has
 * only a placeholder for each Secret. The client encrypts ("seals") the real objects with KMS, and the signer delivers
 * them to the zone's border in the same way as the secrets of a service.
 */
import { z } from 'zod';
import { isRecord } from '../../unknown-values.ts';
import type { KubernetesObject, InitialResourceSource } from './initial-resources.ts';

/** The id that a border sends to the signer to get the initial resources' Secrets. It is not a valid service name. */
export const RESOURCE_SECRETS_ID = 'initial_resources';

/**
 * The store folder for the encrypted Secrets of a zone's initial resources. It is under `secrets/`, which the signer is
 * allowed to read, and cannot collide with the key of a service's secret.
 */
export const resourceSecretsFolder = (zone: string): string => `secrets/resources/${zone}/`;
export const resourceSecretsKey = (zone: string): string => `${resourceSecretsFolder(zone)}objects.sealed`;

/** The decrypted Secrets file: JSON lists of Kubernetes objects, keyed by the digest of their manifest or chart. */
export const resourceSecretsSchema = z.record(z.string(), z.string());

/** Maximum total JSON size of all encrypted objects in a zone's initial resources. */
export const MAX_ENCRYPTED_RESOURCES_BYTES = 16 * 2 ** 20;

/**
 * Whether the object is a Secret that must be encrypted. An empty service account token is not: Kubernetes fills it.
 */
export const isKubernetesSecret = ({ apiVersion, kind, type, data, stringData }: KubernetesObject): boolean =>
  kind === 'Secret' &&
  !apiVersion.includes('/') &&
  (type !== 'kubernetes.io/service-account-token' || Boolean(data ?? stringData));

/** Helm's annotation for an object that stays in the cluster when its chart no longer has it. */
export const KEEP_ANNOTATION = 'helm.sh/resource-policy';

export const isAnnotatedToKeep = ({ metadata: { annotations } }: KubernetesObject): boolean =>
  isRecord(annotations) && annotations[KEEP_ANNOTATION] === 'keep';

/**
 * Returns the redacted copy to store in place of an object, or `undefined` if the object has nothing to redact. Called
 * for every object of a manifest or chart that has Secrets. A Secret keeps only its name, type and keys. Its
 * annotations other than `KEEP_ANNOTATION` are dropped, because the last-applied annotation of `kubectl apply` repeats the content.
 */
export function redactSecretData(object: KubernetesObject): KubernetesObject | undefined {
  if (!isKubernetesSecret(object)) return withoutDerived(object) as KubernetesObject | undefined;
  const { apiVersion, kind, metadata, type, data, stringData } = object;
  const keys = [data, stringData].flatMap((map) => (isRecord(map) ? Object.keys(map) : []));
  const kept = isAnnotatedToKeep(object) ? { annotations: { [KEEP_ANNOTATION]: 'keep' } } : {};
  return {
    apiVersion,
    kind,
    metadata: { name: metadata.name, namespace: metadata.namespace, ...kept },
    type,
    keys: keys.toSorted(),
  };
}

/**
 * Redacts the values that charts derive from their Secrets: checksums in annotations and labels, which could be used to
 * test guesses, and the `caBundle` of a generated CA. Both also change with each rendering if the Secret is random.
 *
 * @returns `undefined` if there is nothing to redact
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

/** Replaces a chart's Helm values with a marker. They can contain secrets, and the zone spec is stored unencrypted. */
export const redactChartValues = (source: InitialResourceSource): InitialResourceSource =>
  source.values === undefined ? source : { ...source, values: { [WITHHELD]: true } };

export const hasRedactedChartValues = (source: InitialResourceSource | undefined): boolean =>
  source?.values?.[WITHHELD] !== undefined;
