/** Keeps the objects of a drill from changing the source zone's cloud resources or taking its traffic. */
import { RECREATABLE_ANNOTATION } from '../zone/kubernetes/cluster-resources.ts';
import {
  fieldsAt,
  isCustomResource,
  kindOf,
  listAt,
  podSpecOf,
  valueAt,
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
const AWS_ACCESS_KEY = /AKIA[A-Z0-9]{16}/;

/** Says why an object is left out of an isolated restore, or returns `undefined` if it is restored. */
export function whyNotIsolated(object: ClusterObject): string | undefined {
  const kind = kindOf(object);
  if (isCustomResource(object)) return "a controller could apply them to the source zone's cloud resources";
  if (kind === 'Ingress') return "they could take the source zone's traffic";
  if (kind === 'Job') return "they would repeat the source zone's work";
  if (kind === 'APIService' || kind.endsWith('WebhookConfiguration'))
    return 'they call servers that an isolated zone may not run';
  if (holdsAwsAccessKey(object)) return 'they hold an AWS access key';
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

function holdsAwsAccessKey(object: ClusterObject): boolean {
  const contains = (value: unknown): boolean =>
    typeof value === 'string'
      ? AWS_ACCESS_KEY.test(value)
      : typeof value === 'object' && value !== null && Object.values(value).some(contains);
  const encoded = Object.values(fieldsAt(object, kindOf(object) === 'Secret' ? 'data' : 'binaryData'));
  return contains(object) || contains(encoded.map((value) => atob((value as string | null) ?? '')));
}

const CLOUD_ANNOTATIONS =
  /^(external-dns\.(alpha\.)?kubernetes\.io\/|service\.beta\.kubernetes\.io\/aws-|eks\.amazonaws\.com\/|iam\.amazonaws\.com\/)/;

/** Returns an object without what would point it at the cloud. */
export function disarm(original: ClusterObject): ClusterObject {
  const object = withMetadata(original, {
    annotations: withoutKeys(original.metadata.annotations, CLOUD_ANNOTATIONS),
  });
  switch (kindOf(object)) {
    case 'CronJob':
      return withSpec(object, { suspend: true });
    case 'PersistentVolumeClaim':
      return asRecreatable(object);
    case 'StatefulSet':
      return withRecreatableClaims(object);
    case 'Service':
      return valueAt(object, 'spec', 'type') === 'LoadBalancer' ? asClusterIpService(object) : object;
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
