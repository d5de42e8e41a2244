import { stringify } from 'yaml';
import { NETWORK_POLICY_GROUP } from '../../domain/machines/network-policy.ts';
import type { MachineFile } from '../host/files.ts';

const RBAC = 'rbac.authorization.k8s.io';
const metadata = { name: NETWORK_POLICY_GROUP };
const verbs = ['list', 'watch'];

/**
 * The rights of the NetworkPolicy agents. The directors of every zone apply them, so that turning the agents on later
 * replaces only worker nodes. Until then, no certificate has the group.
 */
export const networkPolicyRbacFile = (): MachineFile => ({
  path: '/etc/kubernetes/bootstrap/network-policy.yaml',
  text: [
    {
      apiVersion: `${RBAC}/v1`,
      kind: 'ClusterRole',
      metadata,
      rules: [
        { apiGroups: [''], resources: ['namespaces', 'pods'], verbs },
        { apiGroups: ['networking.k8s.io'], resources: ['networkpolicies'], verbs },
      ],
    },
    {
      apiVersion: `${RBAC}/v1`,
      kind: 'ClusterRoleBinding',
      metadata,
      roleRef: { apiGroup: RBAC, kind: 'ClusterRole', ...metadata },
      subjects: [{ apiGroup: RBAC, kind: 'Group', name: NETWORK_POLICY_GROUP }],
    },
  ]
    .map((object) => stringify(object, { aliasDuplicateObjects: false }))
    .join('---\n'),
});
