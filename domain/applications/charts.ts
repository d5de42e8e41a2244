/** What a client asks a zone while it renders a Helm chart, and what the cluster remembers of a chart's release. */
import { sha256Hex } from '../hash.ts';
import type { KubernetesObject, ObjectRef } from '../zone/kubernetes/initial-resources.ts';
import { decodeValue } from '../zone/kubernetes/kept-values.ts';
import { isBuiltIn } from './bundle.ts';
import { mapAt } from './references.ts';

/** The arguments of Helm's `lookup`. An empty name asks for a list, and an empty namespace for all namespaces. */
export type Lookup = Required<ObjectRef> & { readonly namespace: string };

export interface ChartQuestion {
  readonly application: string;
  readonly release: string;
  readonly namespace: string;
  /** Absent to ask for the `ChartCluster`. */
  readonly lookup?: Lookup | undefined;
  /** The answer can hold Secrets, so the border encrypts it for this RSA key. */
  readonly publicKey: string;
}

/** Binds the ciphertext of an answer to its purpose. */
export const CHART_ANSWER = 'chart-answer';

export interface ChartCluster {
  readonly kubernetesVersion: string;
  /** In the forms of `.Capabilities.APIVersions`. */
  readonly apis: readonly string[];
  /** Absent if neither zonewright nor Helm has installed the release. */
  readonly previous?: ChartRelease | undefined;
  /** The application whose objects include the release's Secret. */
  readonly owner?: string | undefined;
  /** True if the user may not read Secrets, and gets a placeholder for each value. */
  readonly isRestricted: boolean;
}

export interface LookupAnswer {
  /** An object or a list. Absent if the object does not exist. */
  readonly found?: KubernetesObject | undefined;
  readonly refusal?: string | undefined;
}

export interface ChartRelease {
  readonly revision: number;
  /** The values that the user gave. Absent if a restricted user gave them, or asks for them. */
  readonly values?: object | undefined;
  /** A keyed digest of the rendered objects. Absent in a release of Helm. */
  readonly digest?: string | undefined;
}

const RELEASE_SECRET_TYPE = 'zonewright.dev/chart-release';

export const releaseSecretName = (release: string): string => `zonewright-chart-${release}`;

/** The Secret that takes the place of Helm's record. It is an object of the application, and so is rolled back with it. */
export const releaseSecret = (
  release: string,
  { revision, digest, values }: ChartRelease,
): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Secret',
  type: RELEASE_SECRET_TYPE,
  metadata: { name: releaseSecretName(release) },
  stringData: { revision: String(revision), digest, ...(values && { values: JSON.stringify(values) }) },
});

export const isReleaseSecret = ({ apiVersion, kind, type }: KubernetesObject): boolean =>
  apiVersion === 'v1' && kind === 'Secret' && type === RELEASE_SECRET_TYPE;

/** True if zonewright has rendered the objects from a chart. */
export const holdsChart = (bundle: readonly { readonly content: KubernetesObject }[]): boolean =>
  bundle.some(({ content }) => isReleaseSecret(content));

/** True if the chart was rendered as a new release. */
export const installsChart = (bundle: readonly { readonly content: KubernetesObject }[]): boolean =>
  bundle.some(({ content }) => isReleaseSecret(content) && mapAt(content, 'data')['revision'] === btoa('1'));

type Named = Pick<ObjectRef, 'apiVersion' | 'kind' | 'name'>;

const isSecret = ({ apiVersion, kind }: Named): boolean => apiVersion === 'v1' && kind === 'Secret';

export const namesReleaseSecret = (ref: Named): boolean =>
  isSecret(ref) && ref.name.startsWith(releaseSecretName(''));

/**
 * A volume can be useless without a password that the chart has generated, and the next rendering finds only what is in
 * the cluster. So a chart's Secrets stay wherever its volumes do. An operator may keep volumes for a custom resource.
 *
 * @param left objects of the chart that an undo, a removal or a commit leaves in the cluster
 */
export const staysWithVolume = (ref: Named, left: readonly Named[]): boolean =>
  isSecret(ref) &&
  !namesReleaseSecret(ref) &&
  left.some((one) => !isBuiltIn(one) || ['PersistentVolumeClaim', 'StatefulSet'].includes(one.kind));

/** Marks the objects of `crds/`, which Helm creates but never updates. */
export const CREATE_ONLY_ANNOTATION = 'zonewright.dev/create-only';

export const isCreateOnly = (object: KubernetesObject): boolean =>
  mapAt(object, 'metadata.annotations')[CREATE_ONLY_ANNOTATION] === 'true';

export const PLACEHOLDER_PREFIX = 'zwkept';
export const PLACEHOLDERS = /zwkept[\da-f]{32}(\+x|00)/g;

/**
 * Returns the placeholder of a value. Both are in Base64. Escaping alters a placeholder only if it could alter the value,
 * so a chart that would need the real value is noticed.
 */
export function placeholderOf(base64: string): string {
  const bytes = decodeValue(base64);
  if (bytes === '' || bytes.replace(PLACEHOLDERS, '') === '') return base64;
  const ending = /^[\w.-]*$/.test(bytes) ? '00' : '+x';
  return btoa(`${PLACEHOLDER_PREFIX}${sha256Hex(btoa(bytes)).slice(0, 32)}${ending}`);
}

/** Copies a Secret or a ConfigMap with other values under `data`. */
export const mapData = <T extends object>(object: T, change: (value: string) => string): T => ({
  ...object,
  data: Object.fromEntries(
    Object.entries(mapAt(object, 'data')).map(([key, value]) => [key, change(String(value))]),
  ),
});
