import { KubeConfig, KubernetesObjectApi } from '@kubernetes/client-node';
import type { KubernetesAccess } from '../../activities/cloud/kubernetes/client.ts';

const named = (name: string) => ({ name });
const EVICTIONS = { apiGroups: [''], resources: ['pods/eviction'] };

/** Denies evictions of pods named "protected*", and limits the user "unprivileged" to one eviction at a time. */
const RULES = [
  {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingAdmissionPolicy',
    metadata: named('protected'),
    spec: {
      matchConstraints: { resourceRules: [{ ...EVICTIONS, apiVersions: ['v1'], operations: ['CREATE'] }] },
      validations: [{ expression: "!request.name.startsWith('protected')", message: 'it is protected' }],
    },
  },
  {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingAdmissionPolicyBinding',
    metadata: named('protected'),
    spec: { policyName: 'protected', validationActions: ['Deny'] },
  },
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRoleBinding',
    metadata: named('unprivileged'),
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: 'unprivileged' }],
  },
  {
    apiVersion: 'flowcontrol.apiserver.k8s.io/v1',
    kind: 'PriorityLevelConfiguration',
    metadata: named('one-at-a-time'),
    spec: {
      type: 'Limited',
      limited: { nominalConcurrencyShares: 0, borrowingLimitPercent: 0, limitResponse: { type: 'Reject' } },
    },
  },
  {
    apiVersion: 'flowcontrol.apiserver.k8s.io/v1',
    kind: 'FlowSchema',
    metadata: named('one-at-a-time'),
    spec: {
      matchingPrecedence: 2,
      priorityLevelConfiguration: named('one-at-a-time'),
      rules: [
        {
          subjects: [{ kind: 'User', user: named('unprivileged') }],
          resourceRules: [{ ...EVICTIONS, verbs: ['create'], namespaces: ['*'] }],
        },
      ],
    },
  },
];

export async function createEvictionRules({ server, caFile, certFile, keyFile }: KubernetesAccess) {
  const config = new KubeConfig();
  config.loadFromClusterAndUser(
    { name: 'zone', server, caFile, skipTLSVerify: false },
    { name: 'operator', certFile, keyFile },
  );
  const objects = KubernetesObjectApi.makeApiClient(config);
  for (const rule of RULES) await objects.create(rule);
}
