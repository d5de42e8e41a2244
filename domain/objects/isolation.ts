/** Keeps the objects of a drill from changing the source zone's cloud resources or taking its traffic. */
import { RECREATABLE_ANNOTATION } from '../zone/kubernetes/cluster-resources.ts';
import { valueAt } from '../unknown-values.ts';
import {
  fieldsAt,
  isCustomResource,
  kindOf,
  listAt,
  podSpecOf,
  withAnnotations,
  withMetadata,
  withoutKeys,
  withSpec,
  type ClusterObject,
  type Fields,
} from './object.ts';

/** Images of controllers that change DNS records or cloud resources, even when no object asks them to. */
const CLOUD_CONTROLLERS =
  /external-dns|load-balancer-controller|alb-ingress|cloud-controller|cluster-autoscaler|karpenter|crossplane|cloudflared|velero|argocd|fluxcd/;

/** The id of a long-lived AWS access key. */
const AWS_ACCESS_KEY = /AKIA[A-Z0-9]{16}/g;
/** The form of its secret. The two cases tell it from a Git commit's hash. */
const AWS_SECRET_KEY =
  /(?<![A-Za-z0-9+/])(?=[^A-Z]{0,39}[A-Z])(?=[^a-z]{0,39}[a-z])[A-Za-z0-9+/]{40}(?![A-Za-z0-9+/])/g;

/** Says why an object is left out of an isolated restore, or returns `undefined` if it is restored. */
export function whyNotIsolated(object: ClusterObject): string | undefined {
  const kind = kindOf(object);
  if (isCustomResource(object)) return "a controller could apply them to the source zone's cloud resources";
  if (kind === 'Ingress') return "they could take the source zone's traffic";
  if (kind === 'Job') return "they would repeat the source zone's work";
  if (kind === 'APIService' || kind.endsWith('WebhookConfiguration'))
    return 'they call servers that an isolated zone may not run';
  const pod = podSpecOf(object);
  if (pod?.['hostNetwork'] === true) return "they could use the node's AWS credentials";
  const images = [...listAt(pod, 'containers'), ...listAt(pod, 'initContainers')].map(
    ({ image }) => image as string,
  );
  return images.some((image) => CLOUD_CONTROLLERS.test(image))
    ? 'they run a controller that changes DNS records or cloud resources'
    : undefined;
}

/** True for an object that gives pods access to AWS, and for a Deployment that an isolated restore leaves out. */
export const needsAwsAccess = (object: ClusterObject): boolean =>
  holdsAwsAccessKey(object) ||
  Object.keys(object.metadata.annotations ?? {}).some((key) => /^(eks|iam)\.amazonaws\.com\//.test(key)) ||
  (kindOf(object) === 'Deployment' && whyNotIsolated(object) !== undefined);

const encodedFieldOf = (object: ClusterObject): string =>
  kindOf(object) === 'Secret' ? 'data' : 'binaryData';

function holdsAwsAccessKey(object: ClusterObject): boolean {
  const contains = (value: unknown): boolean =>
    typeof value === 'string'
      ? value.search(AWS_ACCESS_KEY) >= 0
      : typeof value === 'object' && value !== null && Object.values(value).some(contains);
  const encoded = Object.values(fieldsAt(object, encodedFieldOf(object)));
  return contains(object) || contains(encoded.map((value) => atob((value as string | null) ?? '')));
}

/** Replaces both halves of each key by the example in AWS's documentation, which AWS rejects. */
function withoutAwsAccessKeys(object: ClusterObject): ClusterObject {
  if (!holdsAwsAccessKey(object)) return object;
  const replace = (text: string): string =>
    text
      .replaceAll(AWS_ACCESS_KEY, 'AKIAIOSFODNN7EXAMPLE')
      .replaceAll(AWS_SECRET_KEY, 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY');
  const mapTexts = (value: unknown, change: (text: string) => string): unknown => {
    if (typeof value === 'string') return change(value);
    if (Array.isArray(value)) return value.map((item) => mapTexts(item, change));
    if (typeof value !== 'object' || value === null) return value;
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapTexts(item, change)]));
  };
  // These can repeat a Secret's values in Base64, as kubectl's last applied configuration does.
  const copies = /last-applied|\/original$/;
  const annotations = withoutKeys(object.metadata.annotations, copies);
  const fields = Object.entries(withMetadata(object, { annotations })).map(([field, value]) => [
    field,
    mapTexts(value, field === encodedFieldOf(object) ? (text) => btoa(replace(atob(text))) : replace),
  ]);
  return Object.fromEntries(fields) as ClusterObject;
}

const CLOUD_ANNOTATIONS =
  /^(external-dns\.(alpha\.)?kubernetes\.io\/|service\.beta\.kubernetes\.io\/aws-|eks\.amazonaws\.com\/|iam\.amazonaws\.com\/)/;

/** Returns an object without what would point it at the cloud. */
export function disarm(original: ClusterObject): ClusterObject {
  const object = withoutAwsAccessKeys(
    withMetadata(original, { annotations: withoutKeys(original.metadata.annotations, CLOUD_ANNOTATIONS) }),
  );
  switch (kindOf(object)) {
    case 'CronJob':
      return withSpec(object, { suspend: true });
    case 'PersistentVolumeClaim':
      return asRecreatable(object);
    case 'StatefulSet':
      return withRecreatableClaims(object);
    case 'Service':
      return valueAt(object, 'spec.type') === 'LoadBalancer' ? asClusterIpService(object) : object;
    default:
      return object;
  }
}

/** Marks a claim so that its new, empty volume is deleted with the zone. */
const asRecreatable = (claim: ClusterObject): ClusterObject =>
  withAnnotations(claim, { [RECREATABLE_ANNOTATION]: 'true' });

function withRecreatableClaims(statefulSet: ClusterObject): ClusterObject {
  const claims = listAt(statefulSet, 'spec', 'volumeClaimTemplates') as readonly ClusterObject[];
  return claims.length === 0
    ? statefulSet
    : withSpec(statefulSet, { volumeClaimTemplates: claims.map(asRecreatable) });
}

function asClusterIpService(service: ClusterObject): ClusterObject {
  const external = /^(loadBalancer|external|allocateLoadBalancerNodePorts$|healthCheckNodePort$)/;
  const ports = listAt(service, 'spec', 'ports').map((port): Fields => ({ ...port, nodePort: undefined }));
  return {
    ...service,
    spec: { ...withoutKeys(fieldsAt(service, 'spec'), external), type: 'ClusterIP', ports },
  };
}
