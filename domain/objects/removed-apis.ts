/** The built-in APIs that Kubernetes versions remove, and how to recognize their use. */
import type { ObjectList } from './summary.ts';
import { minorVersionOf } from '../zone/spec/versions.ts';

/**
 * The kinds that each minor version stops serving, by API version. The source is the Go module `k8s.io/api`: a kind is
 * removed when its `APILifecycleRemoved` says so, or when its type is deleted, which can be earlier for an alpha API.
 * Every supported minor version needs an entry.
 */
export const REMOVED_KINDS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '1.33': {
    'authentication.k8s.io/v1beta1': 'SelfSubjectReview',
    'networking.k8s.io/v1alpha1': 'IPAddress ServiceCIDR',
  },
  '1.34': {
    'admissionregistration.k8s.io/v1beta1': 'ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding',
    'resource.k8s.io/v1alpha3': 'DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice',
  },
  '1.35': {
    'certificates.k8s.io/v1alpha1': 'PodCertificateRequest',
    'storage.k8s.io/v1alpha1': 'VolumeAttributesClass',
    'storagemigration.k8s.io/v1alpha1': 'StorageVersionMigration',
  },
  '1.36': {},
};

export interface KindInApiVersion {
  readonly apiVersion: string;
  readonly kind: string;
}

/** The kinds that this Kubernetes version, or an earlier one in the table, has removed. */
export const kindsRemovedBy = (version: string): KindInApiVersion[] =>
  Object.entries(REMOVED_KINDS)
    .filter(([minor]) => minorVersionOf(minor) <= minorVersionOf(version))
    .flatMap(([, apis]) => Object.entries(apis))
    .flatMap(([apiVersion, kinds]) => kinds.split(' ').map((kind) => ({ apiVersion, kind })));

export const isAmongKinds = (kinds: readonly KindInApiVersion[], { apiVersion, kind }: KindInApiVersion) =>
  kinds.some((one) => one.apiVersion === apiVersion && one.kind === kind);

/** What a running zone reports about its use of the APIs that a version removes. */
export interface RemovedApiUses {
  /** The APIs that clients have requested since each API server started, such as `batch/v1beta1 cronjobs`. */
  readonly requested: readonly string[];
  /** The objects that were written through such an API, each with the client (field manager) that wrote it. */
  readonly objects: ObjectList;
  /** What could not be checked, each with the reason. */
  readonly unchecked: readonly string[];
}

export interface RequestedApi {
  readonly apiVersion: string;
  /** The resource's name in URLs, such as `cronjobs`. */
  readonly resource: string;
  /** The minor version that is announced to remove the API. Empty if there is none. */
  readonly removedIn: string;
}

/** The request counter is needed too, because an alpha API can be removed without ever being deprecated. */
const REQUEST_SERIES = /^apiserver_(?:requested_deprecated_apis|request_total)\{(.*)\} /gm;

/** Reads from the metrics of an API server which APIs it has served. An API can be listed several times. */
export function parseRequestedApis(metrics: string): RequestedApi[] {
  return Array.from(metrics.matchAll(REQUEST_SERIES), ([, labels = '']) => {
    const label = (name: string) => new RegExp(`(?:^|,)${name}="([^"]*)"`).exec(labels)?.[1] ?? '';
    return {
      apiVersion: [label('group'), label('version')].filter((part) => part !== '').join('/'),
      resource: label('resource'),
      removedIn: label('removed_release'),
    };
  });
}
