import { stringify } from 'yaml';
import type { MachineFile } from '../host/files.ts';

export const CONTROLLER_MANAGER_KUBECONFIG = '/etc/kubernetes/controller-manager.kubeconfig';

const RBAC = 'rbac.authorization.k8s.io';
const metadata = { name: 'zonewright:failover' };

/**
 * The rights of the failover agent, which uses the controller manager's certificate. That user can already list
 * everything, and get the token of any controller, so these rights give it no new power.
 */
export const failoverRbacFile = (): MachineFile => ({
  path: '/etc/kubernetes/bootstrap/failover.yaml',
  text: [
    {
      apiVersion: `${RBAC}/v1`,
      kind: 'ClusterRole',
      metadata,
      rules: [
        { apiGroups: [''], resources: ['pods'], verbs: ['delete'] },
        { apiGroups: [''], resources: ['nodes'], verbs: ['get', 'patch'] },
      ],
    },
    {
      apiVersion: `${RBAC}/v1`,
      kind: 'ClusterRoleBinding',
      metadata,
      roleRef: { apiGroup: RBAC, kind: 'ClusterRole', ...metadata },
      subjects: [{ apiGroup: RBAC, kind: 'User', name: 'system:kube-controller-manager' }],
    },
  ]
    .map((object) => stringify(object, { aliasDuplicateObjects: false }))
    .join('---\n'),
});
