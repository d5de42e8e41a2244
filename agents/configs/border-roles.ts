/** The RBAC objects of the border's Temporal worker. Every new director applies them, so they also outlast a restore. */
import { stringify } from 'yaml';
import { CANARY_SECRET } from '../../domain/etcd/backup.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';
import { OPERATORS_GROUP } from '../../domain/machines/zone-worker.ts';
import {
  BORDER_ADMIN_BINDING,
  BORDER_RULES,
  BORDER_URLS,
  rbacPolicyRule,
} from '../../domain/zone/kubernetes/border-rights.ts';
import type { MachineFile } from '../host/files.ts';

const RBAC = 'rbac.authorization.k8s.io';
const ROLE = 'zonewright:border';
const BORDERS = [{ apiGroup: RBAC, kind: 'Group', name: OPERATORS_GROUP }];

export function borderRolesFile({ cluster }: MachineConfig): MachineFile {
  // `kubectl apply` deletes nothing, so the binding is emptied. That comes last: a running border never lacks both roles.
  const objects = cluster.hardened
    ? [...canaryOnlyPolicy(), ...limitedRoles(), adminBinding([])]
    : [adminBinding(BORDERS)];
  return {
    path: '/etc/kubernetes/bootstrap/border-roles.yaml',
    text: objects.map((object) => stringify(object)).join('---\n'),
  };
}

const adminBinding = (subjects: readonly object[]): object => ({
  apiVersion: `${RBAC}/v1`,
  kind: 'ClusterRoleBinding',
  metadata: { name: BORDER_ADMIN_BINDING },
  roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: 'cluster-admin' },
  subjects,
});

const limitedRoles = (): object[] =>
  [...Map.groupBy(BORDER_RULES, ({ namespace }) => namespace)].flatMap(([namespace, rules]) => {
    const kind = namespace === undefined ? 'ClusterRole' : 'Role';
    const urls = namespace === undefined ? [{ nonResourceURLs: BORDER_URLS, verbs: ['get'] }] : [];
    const common = { apiVersion: `${RBAC}/v1`, metadata: { name: ROLE, namespace } };
    return [
      { ...common, kind, rules: [...rules.map(rbacPolicyRule), ...urls] },
      { ...common, kind: `${kind}Binding`, roleRef: { apiGroup: RBAC, kind, name: ROLE }, subjects: BORDERS },
    ];
  });

/** Kubernetes would fill a Secret of another type with the token of a service account in kube-system. */
function canaryOnlyPolicy(): object[] {
  const name = 'border-secrets.zonewright.dev';
  const common = { apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name } };
  const secrets = { apiGroups: [''], apiVersions: ['v1'], resources: ['secrets'] };
  const spec = {
    failurePolicy: 'Fail',
    matchConstraints: { resourceRules: [{ ...secrets, operations: ['CREATE', 'UPDATE'] }] },
    matchConditions: [
      {
        name: 'limited-border',
        expression: `'${OPERATORS_GROUP}' in request.userInfo.groups && !authorizer.group('').resource('secrets').check('list').allowed()`,
      },
    ],
    validations: [
      {
        expression: `object.metadata.name == '${CANARY_SECRET.name}' && object.type == 'Opaque'`,
        message: `a border can write only the Opaque Secret "${CANARY_SECRET.name}"`,
      },
    ],
  };
  return [
    { ...common, kind: 'ValidatingAdmissionPolicy', spec },
    {
      ...common,
      kind: 'ValidatingAdmissionPolicyBinding',
      spec: { policyName: name, validationActions: ['Deny'] },
    },
  ];
}
