/** Checks a confined release against what others have put into the cluster. Each result completes "The release …". */
import { FIELD_MANAGER } from '../../domain/applications/bundle.ts';
import { selectorMatches } from '../../domain/zone/kubernetes/disruption-budgets.ts';
import { listAt } from '../../domain/objects/object.ts';
import { managersOf } from '../cloud/kubernetes/field-managers.ts';
import type { ApplicationCluster, LiveObject } from './cluster.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import type { ClusterClaims } from '../../domain/approvals/confined-objects.ts';
import { leastProblem } from '../../domain/approvals/protected-changes.ts';
import { valueAt } from '../../domain/unknown-values.ts';

export async function claimsProblem(
  cluster: ApplicationCluster,
  { objects, pods }: ClusterClaims,
): Promise<string | undefined> {
  const ofOthers = new Set((await cluster.objectsOfOtherApplications()).map(objectKey));
  for (const ref of objects) {
    const live = await cluster.read(ref);
    // An earlier release may have left the object, as it leaves hooks and StatefulSets.
    const isOwn = live === undefined || managersOf(live).some(({ manager }) => manager === FIELD_MANAGER);
    if (!isOwn || ofOthers.has(objectKey(ref)))
      return `writes ${ref.kind} "${ref.name}", which exists and does not belong to the application`;
  }
  const policies =
    pods.length === 0
      ? []
      : await cluster.list({ apiVersion: 'networking.k8s.io/v1', kind: 'NetworkPolicy' });
  for (const { workload, namespace, labels, models } of pods) {
    const policy = leastProblem(
      models.map(
        (model) => policies.find((one) => treatsDifferently(one, namespace, model, labels))?.metadata.name,
      ),
    );
    if (policy !== undefined)
      return `writes ${workload} with pod labels that change how NetworkPolicy "${policy}" applies`;
  }
  return undefined;
}

type PodLabels = Readonly<Record<string, string>>;

/** True if the new labels enter or leave the policy's pods, or make a pod one of its peers. */
function treatsDifferently(
  policy: LiveObject,
  namespace: string,
  before: PodLabels,
  after: PodLabels,
): boolean {
  const selects = (owner: unknown, labels: PodLabels): boolean =>
    selectorMatches(valueAt(owner, 'podSelector') ?? {}, labels);
  const { spec, metadata } = policy;
  const isLocal = metadata.namespace === namespace;
  const peers = [...listAt(spec, 'ingress'), ...listAt(spec, 'egress')]
    .flatMap((rule) => [...listAt(rule, 'from'), ...listAt(rule, 'to')])
    .filter((peer) => isLocal || peer['namespaceSelector'] !== undefined);
  return (
    (isLocal && selects(spec, before) !== selects(spec, after)) ||
    peers.some((peer) => selects(peer, after) && !selects(peer, before))
  );
}
