import { stringify } from 'yaml';
import { INGRESS_CLASS, INGRESS_CONTROLLER, INGRESS_GROUP } from '../../domain/machines/ingress.ts';
import type { MachineFile } from '../host/files.ts';

const RBAC = 'rbac.authorization.k8s.io';
const metadata = { name: INGRESS_GROUP };
const verbs = ['list', 'watch'];

/** The rights of the ingress controller, and its class. The class is not the default, which stays free for another controller. */
export const INGRESS_CONTROLLER_OBJECTS = [
  {
    apiVersion: `${RBAC}/v1`,
    kind: 'ClusterRole',
    metadata,
    rules: [
      { apiGroups: [''], resources: ['pods', 'services'], verbs },
      { apiGroups: [''], resources: ['secrets'], verbs: ['get', ...verbs] },
      { apiGroups: [''], resources: ['events'], verbs: ['create'] },
      { apiGroups: ['discovery.k8s.io'], resources: ['endpointslices'], verbs },
      { apiGroups: ['networking.k8s.io'], resources: ['ingressclasses', 'ingresses'], verbs },
      { apiGroups: ['networking.k8s.io'], resources: ['ingresses/status'], verbs: ['patch'] },
    ],
  },
  {
    apiVersion: `${RBAC}/v1`,
    kind: 'ClusterRoleBinding',
    metadata,
    roleRef: { apiGroup: RBAC, kind: 'ClusterRole', ...metadata },
    subjects: [{ apiGroup: RBAC, kind: 'Group', name: INGRESS_GROUP }],
  },
  {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'IngressClass',
    metadata: { name: INGRESS_CLASS, labels: { 'app.kubernetes.io/managed-by': 'zonewright' } },
    spec: { controller: INGRESS_CONTROLLER },
  },
] as const;

/** Every new director applies this file, so the objects also outlast a restore. */
export const ingressControllerFile = (): MachineFile => ({
  path: '/etc/kubernetes/bootstrap/ingress.yaml',
  text: INGRESS_CONTROLLER_OBJECTS.map((object) => stringify(object, { aliasDuplicateObjects: false })).join(
    '---\n',
  ),
});
