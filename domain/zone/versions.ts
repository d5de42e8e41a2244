/** What runs beside a version of Kubernetes: pairs that were tried together, and no others. */
export interface Companions {
  readonly etcd: string;
  readonly containerd: string;
}

export const KUBERNETES_VERSIONS: Readonly<Record<string, Companions>> = {
  '1.36.3': { etcd: '3.7.3', containerd: '1.6.20' },
};

/** @throws {RangeError} for a version that the specification's schema would have refused */
export function companionsOf(kubernetes: string): Companions {
  const found = KUBERNETES_VERSIONS[kubernetes];
  if (!found) throw new RangeError(`Cannot find what runs beside Kubernetes "${kubernetes}"`);
  return found;
}

/** 36, of `1.36` and of `1.36.3`. */
export const minorOf = (version: string): number => Number(version.split('.')[1]);

/** What is expected instead of an image whose Kubernetes is not that of a zone's file; one that does not say it may be any. */
export const otherKubernetes = (ofImage: string | undefined, ofFile: string): string | undefined =>
  ofImage === undefined || minorOf(ofImage) === minorOf(ofFile)
    ? undefined
    : `an image of Kubernetes 1.${minorOf(ofFile)}, as "kubernetes.version" says: this one has ${ofImage}`;
