/** What an application needs to know about the services that 0.4.0 made from its manifests. */
import { isJob, type BundledObject } from '../../../domain/applications/bundle.ts';
import type { Deployment } from '../../../domain/applications/deployment.ts';
import { mapAt } from '../../../domain/applications/references.ts';
import { parseExactJson } from '../../../domain/input/exact-json.ts';
import type { ListedObject } from '../../../domain/resources/service-objects.ts';
import type { PodTemplate } from '../../../domain/services/spec/deployment.ts';
import type { KubernetesObject } from '../../../domain/zone/kubernetes/initial-resources.ts';

export const APPLIED_ANNOTATION = 'zonewright.dev/applied';
export const BORDER_ROLE = 'zonewright:border';

/** Leaves out the bundle's Jobs, which have run already. */
export function objectsOfOlderBundle(text: string, namespace: string): BundledObject[] {
  const { objects } = parseExactJson(text) as { objects: KubernetesObject[] };
  return objects
    .filter((content) => !isJob(content))
    .map((content) => ({
      content,
      namespace: content.metadata.namespace ?? namespace,
      digest: '',
      role:
        mapAt(content, 'metadata.labels')['app.kubernetes.io/managed-by'] === 'zonewright'
          ? 'copy'
          : undefined,
    }));
}

/** A revision of 0.4.0 has only a pod template. The rest of its Deployment stays as it is. */
export function deploymentAround(
  name: string,
  template: PodTemplate,
  live: Deployment | undefined,
): Deployment {
  const spec = live?.spec ?? { selector: { matchLabels: template.metadata.labels } };
  const metadata = { name, labels: mapAt(live, 'metadata.labels') };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata,
    spec: { ...spec, paused: undefined, template },
  };
}

/** The services that run as StatefulSets and use this object. */
export function statefulSetServicesUsing(live: KubernetesObject): readonly string[] {
  const text = mapAt(live, 'metadata.annotations')[APPLIED_ANNOTATION];
  return typeof text === 'string' ? (JSON.parse(text) as { services: string[] }).services : [];
}

/** The objects that let the border roll StatefulSets in a namespace. */
export const borderRoleObjects = (namespace: string): ListedObject[] =>
  ['Role', 'RoleBinding'].map((kind) => ({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind,
    name: BORDER_ROLE,
    namespace,
    digest: '',
  }));
