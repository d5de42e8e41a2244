/**
 * What the border's Temporal worker may do through the Kubernetes API of a hardened zone.
 * test/project/border-rights.test.ts compares these lists with the calls in `activities/`.
 *
 * Directors install the roles, so a border can be newer than its roles. After a release, an activity that needs one more
 * permission belongs in `ADMIN_ACTIVITIES`.
 */
import { CANARY_SECRET } from '../../etcd/backup.ts';

export interface BorderRule {
  /** Default: all namespaces. */
  readonly namespace?: string;
  readonly group: string;
  readonly resource: string;
  readonly verbs: readonly string[];
  /** Default: objects of any name. */
  readonly names?: readonly string[];
}

/** The namespace of services and test pods. */
const SERVICES = 'default';

/** The permissions that the border's own certificate has at all times. */
export const BORDER_RULES: readonly BorderRule[] = [
  // Joining, draining and removing nodes.
  { group: '', resource: 'nodes', verbs: ['get', 'list', 'watch', 'patch', 'delete'] },
  { group: '', resource: 'pods', verbs: ['list', 'delete'] },
  { group: '', resource: 'pods/eviction', verbs: ['create'] },
  { group: 'policy', resource: 'poddisruptionbudgets', verbs: ['list'] },
  // Listing the volumes and load balancers that the cluster has created in AWS.
  { group: '', resource: 'persistentvolumes', verbs: ['list'] },
  { group: '', resource: 'persistentvolumeclaims', verbs: ['list'] },
  { group: '', resource: 'services', verbs: ['list'] },
  // Health checks of the control plane and of the zone file's resources.
  {
    namespace: 'kube-system',
    group: 'coordination.k8s.io',
    resource: 'leases',
    verbs: ['get'],
    names: ['kube-controller-manager', 'kube-scheduler'],
  },
  { group: 'apps', resource: 'daemonsets', verbs: ['get'] },
  { group: 'apps', resource: 'deployments', verbs: ['get'] },
  { group: 'apps', resource: 'statefulsets', verbs: ['get'] },
  { group: 'batch', resource: 'jobs', verbs: ['get'] },
  { group: 'apiextensions.k8s.io', resource: 'customresourcedefinitions', verbs: ['get'] },
  { group: 'apiregistration.k8s.io', resource: 'apiservices', verbs: ['get'] },
  // For checking workloads during an update.
  { group: 'apps', resource: 'daemonsets', verbs: ['list'] },
  { group: 'apps', resource: 'deployments', verbs: ['list'] },
  { group: 'apps', resource: 'replicasets', verbs: ['list'] },
  { group: 'apps', resource: 'statefulsets', verbs: ['list'] },
  { namespace: 'kube-node-lease', group: 'coordination.k8s.io', resource: 'leases', verbs: ['list'] },
  // For finding the nodes that hold a CronJob's data.
  { group: 'batch', resource: 'cronjobs', verbs: ['list'] },
  // Running services and test pods.
  { namespace: SERVICES, group: '', resource: 'pods', verbs: ['get', 'watch', 'create', 'patch'] },
  { namespace: SERVICES, group: '', resource: 'events', verbs: ['list'] },
  // For explaining a crash.
  { namespace: SERVICES, group: '', resource: 'pods/log', verbs: ['get'] },
  { namespace: SERVICES, group: '', resource: 'services', verbs: ['get', 'create', 'delete'] },
  { namespace: SERVICES, group: '', resource: 'services/status', verbs: ['patch'] },
  {
    namespace: SERVICES,
    group: 'apps',
    resource: 'statefulsets',
    verbs: ['list', 'create', 'patch', 'delete'],
  },
  {
    namespace: SERVICES,
    group: 'policy',
    resource: 'poddisruptionbudgets',
    verbs: ['get', 'create', 'patch', 'delete'],
  },
  { namespace: SERVICES, group: 'autoscaling', resource: 'horizontalpodautoscalers', verbs: ['list'] },
  // Backups. RBAC cannot limit `create` to a name, so an admission policy does.
  { namespace: CANARY_SECRET.namespace, group: '', resource: 'secrets', verbs: ['create'] },
  {
    namespace: CANARY_SECRET.namespace,
    group: '',
    resource: 'secrets',
    verbs: ['update'],
    names: [CANARY_SECRET.name],
  },
];

export const rbacPolicyRule = ({ group, resource, verbs, names }: BorderRule): object => ({
  apiGroups: [group],
  resources: [resource],
  verbs,
  resourceNames: names,
});

/** The paths that the border may read, besides those that are open to every user. */
export const BORDER_URLS: readonly string[] = ['/metrics'];

/** The ClusterRoleBinding that makes the border `cluster-admin`. In a hardened zone it has no subjects. */
export const BORDER_ADMIN_BINDING = 'zonewright:operators';

/**
 * The border activities that handle objects of any kind, all Secrets, or volumes. In a hardened zone they run with a
 * short-lived `cluster-admin` certificate, which their workflow obtains from the `pki` worker.
 */
export const ADMIN_ACTIVITIES: readonly string[] = [
  'apis.removed',
  'application-release.create',
  'application-release.delete',
  'application.goBack',
  'application.handOver',
  'application.hooks',
  'application.lookUp',
  'application.plan',
  'application.ready',
  'application.claims',
  'application.routes',
  'application.settle',
  'application.shareTraffic',
  'application.shift',
  'application.start',
  'application.undone',
  'application.watch',
  'application.watchWorkload',
  'application.withdraw',
  'cluster.released',
  'deployments.restart',
  'ingress.preview',
  'objects.ofUsers',
  'objects.plan',
  'objects.restore',
  'pki.published',
  'pki.reissueTokens',
  'pki.resetClientCas',
  'pki.restartPods',
  'resources.apply',
  'resources.ready',
  'secrets.probe',
  'secrets.rewrite',
];

/** The type of the failure with which such an activity asks its workflow for that certificate. */
export const ADMIN_CERTIFICATE_NEEDED = 'AdminCertificateNeeded';

/** The field that the workflow then adds to the activity's input. */
export interface InputWithAdminCertificates {
  /** One certificate in PEM format for each border. It is useless without the border's private key. */
  readonly adminCertificates?: readonly string[] | undefined;
}
