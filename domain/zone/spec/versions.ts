/** The Kubernetes versions that new zones support, and the versions of the other cluster components. */

/** The Kubernetes minor versions that a zone can be created with or upgraded to, with any patch release. */
export const SUPPORTED_MINORS = ['1.33', '1.34', '1.35', '1.36'];

/** The Kubernetes version that `init` writes, and of an image when neither a zone file nor the recipe specifies one. */
export const DEFAULT_KUBERNETES_VERSION = '1.36.3';

export const SUPPORTED_KUBERNETES_TEXT = `a supported version: any patch of ${SUPPORTED_MINORS[0]} to ${SUPPORTED_MINORS.at(-1)}`;

export const isSupportedKubernetes = (version: string): boolean =>
  SUPPORTED_MINORS.some((minor) => version.startsWith(`${minor}.`));

/** The containerd that the built-in recipe installs on EC2. */
export const EC2_CONTAINERD_VERSION = '2.3.4';

/**
 * The versions in every machine's user data, for every supported version of Kubernetes. `containerd` is the sandbox's,
 * and selects nothing. It stays because plan hashes cover the user data.
 */
export const COMPONENT_VERSIONS = { etcd: '3.7.3', containerd: '1.6.20' } as const;

/** Returns the minor number of a version: 36 for `1.36` and `1.36.3`. */
export const minorVersionOf = (version: string): number => Number(version.split('.')[1]);

/**
 * Returns the "expected" text of a validation error if an image's Kubernetes minor version differs from the zone
 * file's. Returns `undefined` if they match or the image's version is unknown.
 */
export const kubernetesVersionMismatch = (
  imageVersion: string | undefined,
  specVersion: string,
): string | undefined =>
  imageVersion === undefined || minorVersionOf(imageVersion) === minorVersionOf(specVersion)
    ? undefined
    : `an image with Kubernetes 1.${minorVersionOf(specVersion)}, to match "kubernetes.version": this image has ${imageVersion}`;
