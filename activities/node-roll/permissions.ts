/** Asks the API server whether the kubeconfig's user may do everything that a roll does. */
import { ROLL_OBJECT } from '../../domain/node-roll/record.ts';
import type { KubernetesApis } from '../cloud/kubernetes/pods.ts';

interface Rule {
  readonly group?: string;
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
  /** Default: all namespaces. */
  readonly namespace?: string;
  readonly name?: string;
}

export const rollRules = (probeNamespace: string): readonly Rule[] => [
  { resources: ['nodes'], verbs: ['get', 'list', 'patch'] },
  { resources: ['pods', 'services', 'persistentvolumes'], verbs: ['list'] },
  { resources: ['pods/eviction'], verbs: ['create'] },
  { group: 'policy', resources: ['poddisruptionbudgets'], verbs: ['list'] },
  { group: 'apps', resources: ['deployments'], verbs: ['get', 'list', 'patch'] },
  { group: 'apps', resources: ['statefulsets'], verbs: ['get', 'list'] },
  { group: 'apps', resources: ['daemonsets', 'replicasets'], verbs: ['list'] },
  { group: 'coordination.k8s.io', resources: ['leases'], verbs: ['list'], namespace: 'kube-node-lease' },
  { resources: ['pods'], verbs: ['get', 'create', 'delete'], namespace: probeNamespace },
  // RBAC cannot limit `create` to a name.
  { resources: ['configmaps'], verbs: ['create'], namespace: ROLL_OBJECT.namespace },
  { resources: ['configmaps'], verbs: ['get', 'update', 'delete'], ...ROLL_OBJECT },
  {
    group: 'coordination.k8s.io',
    resources: ['leases'],
    verbs: ['create'],
    namespace: ROLL_OBJECT.namespace,
  },
  { group: 'coordination.k8s.io', resources: ['leases'], verbs: ['get', 'update', 'delete'], ...ROLL_OBJECT },
];

/** Each as `kubectl auth can-i` takes it. */
export async function missingPermissions(
  { authorization }: KubernetesApis,
  probeNamespace: string,
): Promise<string[]> {
  const reviews = rollRules(probeNamespace).flatMap(({ resources, verbs, ...scope }) =>
    resources.flatMap((path) =>
      verbs.map(async (verb) => {
        const [resource = '', subresource = ''] = path.split('/');
        const body = { spec: { resourceAttributes: { ...scope, verb, resource, subresource } } };
        const { status } = await authorization.createSelfSubjectAccessReview({ body });
        const where = scope.namespace === undefined ? '' : ` in ${scope.namespace}`;
        return status?.allowed ? [] : [`${verb} ${path}${scope.name ? ` "${scope.name}"` : ''}${where}`];
      }),
    ),
  );
  return (await Promise.all(reviews)).flat();
}
