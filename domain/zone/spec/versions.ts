/** The versions of Kubernetes that a new zone can have, and what runs beside them. */

/** Any patch release of these minor versions. A zone that exists is never checked against this list. */
const SUPPORTED_MINORS = ['1.33', '1.34', '1.35', '1.36'];

/** For an image that is baked without a zone file, and whose recipe names no version. */
export const DEFAULT_KUBERNETES = '1.36.3';

export const SUPPORTED_KUBERNETES = `a supported version: any patch of ${SUPPORTED_MINORS[0]} to ${SUPPORTED_MINORS.at(-1)}`;

export const isSupportedKubernetes = (version: string): boolean =>
  SUPPORTED_MINORS.some((minor) => version.startsWith(`${minor}.`));

/** The same for every supported version of Kubernetes. */
export const COMPONENT_VERSIONS = { etcd: '3.7.3', containerd: '1.6.20' } as const;

/** 36, of `1.36` and of `1.36.3`. */
export const minorOf = (version: string): number => Number(version.split('.')[1]);

/** What is expected instead of an image whose Kubernetes is not that of a zone's file; one that does not say it may be any. */
export const otherKubernetes = (ofImage: string | undefined, ofFile: string): string | undefined =>
  ofImage === undefined || minorOf(ofImage) === minorOf(ofFile)
    ? undefined
    : `an image of Kubernetes 1.${minorOf(ofFile)}, as "kubernetes.version" says: this one has ${ofImage}`;
