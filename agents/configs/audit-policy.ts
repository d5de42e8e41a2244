import { NETWORK_POLICY_GROUP } from '../../domain/machines/network-policy.ts';
import { OPERATORS_GROUP } from '../../domain/machines/zone-worker.ts';
import { INGRESS_GROUP } from '../../domain/machines/ingress.ts';

const READS = ['get', 'list', 'watch'];

/** Kubernetes' own components. A rule with both `users` and `userGroups` would need both to match. */
const COMPONENTS = [
  {
    users: [
      'system:apiserver',
      'system:kube-controller-manager',
      'system:kube-proxy',
      'system:kube-scheduler',
    ],
  },
  { userGroups: ['system:nodes', 'system:serviceaccounts:kube-system'] },
];

/** What components write all the time. */
const ROUTINE_WRITES = [
  { group: '', resources: ['events', 'endpoints', 'nodes/status', 'pods/status'] },
  {
    group: 'apps',
    resources: ['daemonsets', 'deployments', 'replicasets', 'statefulsets'].map((one) => `${one}/status`),
  },
  { group: 'authorization.k8s.io', resources: ['subjectaccessreviews'] },
  { group: 'discovery.k8s.io', resources: ['endpointslices'] },
  { group: 'events.k8s.io', resources: ['events'] },
  { group: 'policy', resources: ['poddisruptionbudgets/status'] },
];

/**
 * The first matching rule applies. Only RBAC objects are logged with their content, because any other object can hold a
 * password. https://kubernetes.io/docs/reference/config-api/apiserver-audit.v1/
 */
export const AUDIT_POLICY = {
  apiVersion: 'audit.k8s.io/v1',
  kind: 'Policy',
  omitStages: ['RequestReceived'],
  omitManagedFields: true,
  rules: [
    { level: 'Metadata', resources: [{ group: '', resources: ['secrets', 'serviceaccounts/token'] }] },
    // These run commands in containers or on nodes, and a WebSocket client starts them with a `get`.
    {
      level: 'Metadata',
      resources: [{ group: '', resources: ['pods/attach', 'pods/exec', 'pods/portforward', 'nodes/proxy'] }],
    },
    { level: 'None', nonResourceURLs: ['/healthz*', '/livez*', '/readyz*'] },
    // Leader elections and heartbeats.
    {
      level: 'None',
      userGroups: ['system:authenticated'],
      verbs: ['get', 'update'],
      resources: [{ group: 'coordination.k8s.io', resources: ['leases'] }],
    },
    ...COMPONENTS.flatMap((who) => [
      { level: 'None', ...who, verbs: READS },
      { level: 'None', ...who, resources: ROUTINE_WRITES },
    ]),
    {
      level: 'None',
      userGroups: [OPERATORS_GROUP, NETWORK_POLICY_GROUP, INGRESS_GROUP, 'system:monitoring'],
      verbs: READS,
    },
    {
      level: 'Request',
      verbs: ['create', 'update', 'patch'],
      resources: [{ group: 'rbac.authorization.k8s.io' }],
    },
    { level: 'Metadata' },
  ],
};
