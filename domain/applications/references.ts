/** How the objects in Kubernetes manifests refer to each other. */
import { selectorMatches } from '../zone/kubernetes/disruption-budgets.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { isRecord, valueAt } from '../unknown-values.ts';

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

/** The objects that the pods of a workload use, each as its kind and name. */
export function referencesOf(workload: KubernetesObject): Set<string> {
  const used = new Set<string>();
  mapReferences(podSpecIn(workload), (kind, name) => (used.add(`${kind} ${name}`), name));
  return used;
}

/** Pods read no versioned copy through the further references. */
const NEEDED_KINDS: Readonly<Record<string, string>> = {
  ...REFERRED_KINDS,
  'imagePullSecrets.name': 'Secret',
  'nodePublishSecretRef.name': 'Secret',
  'tls.secretName': 'Secret',
  '.serviceAccount': 'ServiceAccount',
  '.priorityClassName': 'PriorityClass',
  '.serviceName': 'Service',
};

function needsIn(value: unknown, parent: string): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => needsIn(item, parent));
  if (!isRecord(value) || value['optional'] === true) return [];
  return Object.entries(value).flatMap(([key, item]) => {
    const kind = NEEDED_KINDS[`${parent}.${key}`];
    return kind && typeof item === 'string' && item !== '' ? `${kind} ${item}` : needsIn(item, key);
  });
}

/** What a workload, a ServiceAccount or an Ingress cannot work without, each as its kind and name. */
export function needsOf(object: KubernetesObject): Set<string> {
  const { imagePullSecrets } = object;
  const { serviceName, tls } = mapAt(object, 'spec');
  return new Set([
    ...needsIn([podSpecIn(object), { imagePullSecrets, serviceName, tls }], ''),
    ...backendsOf(object).map(({ name }) => `Service ${name}`),
  ]);
}

/** The Services of an Ingress, each with the name or the number of its port. Empty for any other kind. */
export function backendsOf(
  object: KubernetesObject,
): { readonly name: string; readonly port: string | number }[] {
  if (object.kind !== 'Ingress') return [];
  const listAt = (value: unknown, path: string): unknown[] => [valueAt(value, path) ?? []].flat();
  const paths = listAt(object, 'spec.rules').flatMap((rule) => listAt(rule, 'http.paths'));
  return [mapAt(object, 'spec.defaultBackend.service'), ...paths.map((one) => mapAt(one, 'backend.service'))]
    .filter(({ name }) => typeof name === 'string')
    .map((one) => ({
      name: one['name'] as string,
      port: (valueAt(one, 'port.name') ?? valueAt(one, 'port.number')) as string | number,
    }));
}

/** Keeps the objects that the pods of `workload` use. All are in its namespace. */
export function usedBy<T extends Placed>(workload: KubernetesObject, objects: readonly T[]): T[] {
  const used = referencesOf(workload);
  return objects.filter(({ object }) => used.has(`${object.kind} ${object.metadata.name}`));
}

/** The labels by which a Service or disruption budget selects pods. */
function selectorOf(object: KubernetesObject): [string, unknown][] {
  const path = { Service: 'spec.selector', PodDisruptionBudget: 'spec.selector.matchLabels' }[object.kind];
  return Object.entries(path ? mapAt(object, path) : {});
}

const podLabelsOf = (workload: KubernetesObject): Record<string, unknown> =>
  mapAt(workload, 'spec.template.metadata.labels');

/** Whether a Service or disruption budget selects the pods of a workload in its namespace. */
export function selects(object: KubernetesObject, workload: KubernetesObject): boolean {
  const wanted = selectorOf(object);
  const labels = podLabelsOf(workload);
  return wanted.length > 0 && wanted.every(([key, value]) => labels[key] === value);
}

/** Whether a NetworkPolicy applies to the pods of a workload. */
export const isolates = (policy: KubernetesObject, workload: KubernetesObject): boolean =>
  policy.kind === 'NetworkPolicy' &&
  policy.metadata.namespace === workload.metadata.namespace &&
  podSpecIn(workload) !== undefined &&
  selectorMatches(mapAt(policy, 'spec.podSelector'), podLabelsOf(workload) as Record<string, string>);

const scaleTargetsOf = (object: KubernetesObject): Record<string, unknown>[] =>
  ['spec.scaleTargetRef', 'spec.targetRef'].map((path) => mapAt(object, path));

/** Whether an autoscaler of any kind names a workload in its namespace as its target. */
export const targets = (object: KubernetesObject, { kind, metadata }: KubernetesObject): boolean =>
  scaleTargetsOf(object).some(
    (target) => target['name'] === metadata.name && (target['kind'] ?? 'Deployment') === kind,
  );

interface Placed {
  readonly object: KubernetesObject;
  readonly namespace: string;
}

/** Returns a function that finds the workloads which use an object, or which the object selects or scales. */
export function indexWorkloads<T extends Placed>(objects: readonly T[]): (one: Placed) => T[] {
  const index = new Map<string, T[]>();
  for (const one of objects.filter(({ object }) => podSpecIn(object))) {
    const keys = [
      ['named', one.object.metadata.name],
      ...[...referencesOf(one.object)].map((reference) => ['uses', reference]),
      ...Object.entries(podLabelsOf(one.object)).map((label) => ['labelled', ...label]),
    ];
    for (const key of keys.map((parts) => [one.namespace, ...parts].join(' '))) {
      const workloads = index.get(key) ?? [];
      workloads.push(one);
      index.set(key, workloads);
    }
  }
  return ({ object, namespace }) => {
    const find = (...parts: unknown[]): T[] => index.get([namespace, ...parts].join(' ')) ?? [];
    // Labels such as "app.kubernetes.io/instance" are on every workload, so start from the rarest.
    const [labelled = []] = selectorOf(object)
      .map((label) => find('labelled', ...label))
      .toSorted((a, b) => a.length - b.length);
    const named = scaleTargetsOf(object).flatMap(({ name }) => find('named', name));
    return [
      ...new Set([
        ...find('uses', object.kind, object.metadata.name),
        ...labelled.filter((one) => selects(object, one.object)),
        ...named.filter((one) => targets(object, one.object)),
      ]),
    ];
  };
}
