/** The one rule for deleting an application's objects: in a commit, in `service rm` and in an undo. */
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { valueAt } from '../unknown-values.ts';
import { isMarkedToKeep } from './bundle.ts';
import { needsOf, podSpecIn } from './references.ts';

/** The kinds that can need another object, by API version. */
export const KINDS_WITH_NEEDS = {
  v1: ['Pod', 'ServiceAccount'],
  'apps/v1': ['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet'],
  'batch/v1': ['Job', 'CronJob'],
  'networking.k8s.io/v1': ['Ingress'],
} as const;

interface Owner {
  readonly kind: string;
  readonly name: string;
  readonly controller?: boolean;
}

const controllerOf = ({ metadata }: KubernetesObject): Owner | undefined =>
  (metadata['ownerReferences'] as readonly Owner[] | undefined)?.find(({ controller }) => controller);

/** Identifies an object, as far as a reference or an owner names it. */
export const placeOf = (one: { kind: string; name: string; namespace?: string | undefined }): string =>
  `${one.kind} ${one.namespace}/${one.name}`;

export const placeOfObject = ({ kind, metadata }: KubernetesObject): string => placeOf({ ...metadata, kind });

function hasEnded(one: KubernetesObject): boolean {
  const conditions = (valueAt(one, 'status.conditions') ?? []) as readonly Record<string, string>[];
  if (one.kind === 'Job')
    return conditions.some(({ type, status }) => status === 'True' && /^(Complete|Failed)$/.test(type ?? ''));
  if (one.kind === 'ReplicaSet') return valueAt(one, 'spec.replicas') === 0;
  return /^(Succeeded|Failed)$/.test(String(valueAt(one, 'status.phase')));
}

/**
 * Leaves out what has ended or is about to. A ReplicaSet or a Job stands for its pods.
 *
 * @param going by `placeOf`, the objects that are deleted or replaced
 * @param rolling the workloads that stay, but replace their pods
 */
export function remainingObjects(
  live: readonly KubernetesObject[],
  going: ReadonlySet<string>,
  rolling: ReadonlySet<string>,
): KubernetesObject[] {
  return live.filter((one) => {
    const owner = controllerOf(one);
    if (one.metadata['deletionTimestamp'] || going.has(placeOfObject(one)) || hasEnded(one)) return false;
    if (owner === undefined) return true;
    const place = placeOf({ ...owner, namespace: one.metadata.namespace });
    return !/^(ReplicaSet|Job)$/.test(owner.kind) && !going.has(place) && !rolling.has(place);
  });
}

/** The objects that cannot work without `object`. */
export const dependentsOf = (
  { kind, metadata: { name, namespace } }: KubernetesObject,
  remaining: readonly KubernetesObject[],
): KubernetesObject[] =>
  remaining.filter(
    (one) =>
      (namespace === undefined || one.metadata.namespace === namespace) &&
      needsOf(one).has(`${kind} ${name}`),
  );

/** Why the cluster says that a live object is no longer the application's to delete. */
export function whyObjectIsClaimed(object: KubernetesObject): string | undefined {
  if (isMarkedToKeep(object)) return 'it is annotated helm.sh/resource-policy: keep';
  const owner = controllerOf(object);
  return owner && `${owner.kind} "${owner.name}" controls it`;
}

/**
 * Returns the reason for each of the live `candidates` that must stay.
 *
 * @param remaining what stays in any case
 */
export function sparedObjects(
  candidates: readonly KubernetesObject[],
  remaining: readonly KubernetesObject[],
): Map<KubernetesObject, string> {
  const spared = new Map(
    candidates.flatMap((one) => {
      const [dependent] = dependentsOf(one, remaining).toSorted(byStability);
      const need = dependent && `${dependent.kind} "${dependent.metadata.name}" needs it`;
      const reason = whyObjectIsClaimed(one) ?? need;
      return reason === undefined ? [] : [[one, reason] as const];
    }),
  );
  if (spared.size === 0) return spared;
  // What stays has needs of its own.
  const rest = candidates.filter((one) => !spared.has(one));
  return new Map([...spared, ...sparedObjects(rest, [...spared.keys()])]);
}

/** A user knows a workload's name better than the names of its pods. */
const byStability = (a: KubernetesObject, b: KubernetesObject): number =>
  Number(controllerOf(a) !== undefined) - Number(controllerOf(b) !== undefined);

/** A StatefulSet's pods start without its Service, so a file may drop that. */
export const podsCannotStartWithout = (object: KubernetesObject, workload: KubernetesObject): boolean =>
  object.kind !== 'Service' &&
  podSpecIn(workload) !== undefined &&
  dependentsOf(object, [workload]).length > 0;
