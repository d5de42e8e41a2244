/** How the objects in manifests refer to each other. */
import type { KubernetesObject } from '../../../domain/zone/kubernetes/initial-resources.ts';
import { isRecord } from '../../zones/manifest-text.ts';

export const valueAt = (value: unknown, path: string): unknown =>
  path.split('.').reduce((inner, key) => (isRecord(inner) ? inner[key] : undefined), value);

export const mapAt = (value: unknown, path: string): Record<string, unknown> => {
  const found = valueAt(value, path);
  return isRecord(found) ? found : {};
};

/** The kind that a field of a pod spec names, by the field and its parent. */
const REFERRED_KINDS: Readonly<Record<string, string>> = {
  'configMap.name': 'ConfigMap',
  'configMapKeyRef.name': 'ConfigMap',
  'configMapRef.name': 'ConfigMap',
  'secret.name': 'Secret',
  'secret.secretName': 'Secret',
  'secretKeyRef.name': 'Secret',
  'secretRef.name': 'Secret',
  'persistentVolumeClaim.claimName': 'PersistentVolumeClaim',
  '.serviceAccountName': 'ServiceAccount',
};

/** Copies a pod spec, with each name of another object replaced by the result of `rename`. */
export function mapReferences<T>(value: T, rename: (kind: string, name: string) => string, parent = ''): T {
  if (Array.isArray(value)) return value.map((item: unknown) => mapReferences(item, rename, parent)) as T;
  if (!isRecord(value)) return value;
  const entries = Object.entries(value).map(([key, item]) => {
    const kind = REFERRED_KINDS[`${parent}.${key}`];
    return [key, kind && typeof item === 'string' ? rename(kind, item) : mapReferences(item, rename, key)];
  });
  return Object.fromEntries(entries) as T;
}

/** The pod spec of a pod, or of any object with a pod template in the usual place. */
export const podSpecIn = (object: KubernetesObject): unknown =>
  [...(object.kind === 'Pod' ? ['spec'] : []), 'spec.template.spec', 'spec.jobTemplate.spec.template.spec']
    .map((path) => valueAt(object, path))
    .find((spec) => valueAt(spec, 'containers') !== undefined);

/** Whether the pods of `workload` use the object, which is in the same namespace. */
export function isUsedBy(workload: KubernetesObject, { kind, metadata }: KubernetesObject): boolean {
  const used = new Set<string>();
  mapReferences(podSpecIn(workload), (one, name) => (used.add(`${one} ${name}`), name));
  return used.has(`${kind} ${metadata.name}`);
}

/** Whether a Service or disruption budget selects the pods of a workload in its namespace. */
export function selects(object: KubernetesObject, workload: KubernetesObject): boolean {
  const path = { Service: 'spec.selector', PodDisruptionBudget: 'spec.selector.matchLabels' }[object.kind];
  const [wanted, labels] = [
    Object.entries(path ? mapAt(object, path) : {}),
    mapAt(workload, 'spec.template.metadata.labels'),
  ];
  return wanted.length > 0 && wanted.every(([key, value]) => labels[key] === value);
}

/** Whether an autoscaler of any kind names a workload in its namespace as its target. */
export const targets = (object: KubernetesObject, { kind, metadata }: KubernetesObject): boolean =>
  ['spec.scaleTargetRef', 'spec.targetRef']
    .map((path) => mapAt(object, path))
    .some((target) => target['name'] === metadata.name && (target['kind'] ?? 'Deployment') === kind);
