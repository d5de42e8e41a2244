/**
 * The APIs that a zone serves, in the two forms of Helm's `.Capabilities.APIVersions`: `apps/v1` and
 * `apps/v1/Deployment`.
 */
import { z } from 'zod';
import type { KubernetesObject } from './initial-resources.ts';

/**
 * The built-in Kubernetes kinds, keyed by API version. They are listed here because `helm template` does not know them.
 * test/activities/resources-parity.test.ts compares this table with a real API server.
 */
const KINDS: Readonly<Record<string, string>> = {
  v1: `Binding ComponentStatus ConfigMap Endpoints Event LimitRange Namespace Node PersistentVolume PersistentVolumeClaim Pod
    PodTemplate ReplicationController ResourceQuota Secret Service ServiceAccount`,
  'admissionregistration.k8s.io/v1': `MutatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding
    ValidatingWebhookConfiguration`,
  'apiextensions.k8s.io/v1': 'CustomResourceDefinition',
  'apiregistration.k8s.io/v1': 'APIService',
  'apps/v1': 'ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet',
  'authentication.k8s.io/v1': 'SelfSubjectReview TokenReview',
  'authorization.k8s.io/v1':
    'LocalSubjectAccessReview SelfSubjectAccessReview SelfSubjectRulesReview SubjectAccessReview',
  'autoscaling/v1': 'HorizontalPodAutoscaler',
  'autoscaling/v2': 'HorizontalPodAutoscaler',
  'batch/v1': 'CronJob Job',
  'certificates.k8s.io/v1': 'CertificateSigningRequest',
  'coordination.k8s.io/v1': 'Lease',
  'discovery.k8s.io/v1': 'EndpointSlice',
  'events.k8s.io/v1': 'Event',
  'flowcontrol.apiserver.k8s.io/v1': 'FlowSchema PriorityLevelConfiguration',
  'networking.k8s.io/v1': 'IPAddress Ingress IngressClass NetworkPolicy ServiceCIDR',
  'node.k8s.io/v1': 'RuntimeClass',
  'policy/v1': 'PodDisruptionBudget',
  'rbac.authorization.k8s.io/v1': 'ClusterRole ClusterRoleBinding Role RoleBinding',
  'resource.k8s.io/v1': 'DeviceClass ResourceClaim ResourceClaimTemplate ResourceSlice',
  'scheduling.k8s.io/v1': 'PriorityClass',
  'storage.k8s.io/v1':
    'CSIDriver CSINode CSIStorageCapacity StorageClass VolumeAttachment VolumeAttributesClass',
};

export const BUILT_IN_APIS: readonly string[] = Object.entries(KINDS).flatMap(([apiVersion, kinds]) => [
  apiVersion,
  ...kinds.split(/\s+/).map((kind) => `${apiVersion}/${kind}`),
]);

const definitionSchema = z.object({
  group: z.string(),
  names: z.object({ kind: z.string() }),
  versions: z.array(z.object({ name: z.string(), served: z.boolean().catch(false) })),
});

export const isCrd = ({ apiVersion, kind }: KubernetesObject): boolean =>
  kind === 'CustomResourceDefinition' && apiVersion.startsWith('apiextensions.k8s.io/');

/** The APIs that a CustomResourceDefinition adds. Empty for any other object. */
export function apisDefinedByCrd(object: KubernetesObject): string[] {
  const spec = isCrd(object) ? definitionSchema.safeParse(object['spec']).data : undefined;
  if (spec === undefined) return [];
  return spec.versions
    .filter(({ served }) => served)
    .flatMap(({ name }) => [`${spec.group}/${name}`, `${spec.group}/${name}/${spec.names.kind}`]);
}
