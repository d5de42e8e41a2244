/** Compares the border's permissions in a hardened zone with the Kubernetes calls in the source of the activities. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ADMIN_ACTIVITIES, BORDER_RULES } from '../../domain/zone/kubernetes/border-rights.ts';
import { ROOT, borderActivityLines } from '../releases/surface.ts';

const root = join(import.meta.dirname, '../..');
const ADVICE = 'see domain/zone/kubernetes/border-rights.ts';

/** A verb, a resource, and a namespace or `*`, separated by spaces. */
type Permission = string;

/** The files that send requests without the generated client, with the permissions that those requests need. */
const HAND_WRITTEN_REQUESTS: Readonly<Record<string, readonly Permission[]>> = {
  // The clients themselves.
  'activities/cloud/kubernetes/client.ts': [],
  'activities/cloud/kubernetes/collections.ts': [],
  'activities/cloud/kubernetes/objects-api.ts': [],
  'activities/cloud/kubernetes/raw-lists.ts': [],
  // Requests to an attached cluster, which has no border.
  'activities/kubeconfig/connect.ts': [],
  // The check of workloads.
  'activities/node/workload-queries.ts': ['list pods *'],
  'activities/node/workload-readings.ts': [
    ...['nodes', 'pods', 'daemonsets', 'deployments', 'replicasets', 'statefulsets'].map(
      (resource) => `list ${resource} *`,
    ),
    'list leases kube-node-lease',
  ],
  // Requests to the API server of a backup.
  'activities/etcd/backup-api-server.ts': [],
  'activities/etcd/backup-canary.ts': [],
  'activities/objects/backup-objects.ts': [],
  'activities/snapshot/export.ts': [],
  'activities/snapshot/readability.ts': [],
  'activities/snapshot/serve.ts': [],
  // `/readyz` is open to all, and the other request is meant to be refused.
  'activities/node/control-plane-queries.ts': [],
  'activities/zone/admin-access.ts': [],
  // Only activities that run as cluster-admin use these two.
  'activities/application/cluster.ts': [],
  'activities/cloud/kubernetes/installer.ts': [],
  'activities/service/host-groups.ts': ['watch nodes *'],
  'activities/service/instance-pods.ts': [
    'get services default',
    'list pods *',
    'watch pods service',
    'patch pods service',
  ],
  'activities/service/watch-changes.ts': ['watch pods default'],
  // The kinds that `objects.ready` waits for.
  'activities/zone/initial-resource-queries.ts': [
    'apiservices',
    'customresourcedefinitions',
    'daemonsets',
    'deployments',
    'jobs',
    'statefulsets',
  ].map((resource) => `get ${resource} *`),
};
const HAND_WRITTEN =
  /\b(apiServerConnectionPool|sendApiServerGetRequest|watchKubernetesCollection|createKubernetesObjectClient|createCollectionClient|listRawAs)\(/;

/** The files whose calls do not name their namespace, but use only one. `service` is that of any service. */
const NAMESPACE_OF_FILE: Readonly<Record<string, string>> = {
  'activities/application/failed-trial.ts': 'service',
  'activities/cloud/kubernetes/pods.ts': 'service',
  'activities/cloud/kubernetes/worker-ports.ts': 'default',
  'activities/etcd/backup-canary.ts': 'kube-system',
  'activities/node/probe-pod-mutations.ts': 'default',
  'activities/service/describe.ts': 'service',
  'activities/service/rollout-handlers.ts': 'service',
  'activities/service/service-mutations.ts': 'service',
  'activities/service/surge-pod-sets.ts': 'service',
  'activities/service/stateful-sets.ts': 'service',
};

const VERBS: Readonly<Record<string, string>> = {
  read: 'get',
  replace: 'update',
  deleteCollection: 'deletecollection',
};

const sources = globSync(['activities/**/*.ts', 'workers/**/*.ts'], { cwd: root })
  // These run with the user's own credentials, in a cluster that has no border.
  .filter((file) => !/^\w+\/(cluster-restore|node-roll)\//.test(file))
  .map((file) => ({ file, text: readFileSync(join(root, file), 'utf8') }))
  .filter(({ text }) => {
    const declared = [...text.matchAll(/'([\w.]+)': asActivity\(/g)].map(([, name = '']) => name);
    return declared.length === 0 || !declared.every((name) => ADMIN_ACTIVITIES.includes(name));
  });

const methods = await methodsOfGeneratedClient();

async function methodsOfGeneratedClient(): Promise<ReadonlySet<string>> {
  const { connectKubernetes } = await import('../../activities/cloud/kubernetes/client.ts');
  const access = { server: 'https://127.0.0.1:1', caFile: '', certFile: '', keyFile: '' };
  const apis: readonly object[] = Object.values(connectKubernetes(access, AbortSignal.abort()));
  const names = apis.flatMap((api) => Object.getOwnPropertyNames(Object.getPrototypeOf(api)));
  return new Set(names.filter((name) => name !== 'constructor'));
}

/** Reads the permission from a method's name, such as `patchNamespacedServiceStatus`. */
function permissionOf(method: string, namespace: string): Permission {
  const [, verb = '', namespaced, kind = '', subresource] =
    /^(deleteCollection|[a-z]+)(Namespaced)?(\w+?)(Status|Scale|Eviction|Log|Token)?(?:ForAllNamespaces)?$/.exec(
      method,
    ) ?? [];
  const plural = `${kind.toLowerCase().replace(/y$/, 'ie').replace(/ss$/, 'sse')}s`;
  const resource = subresource === undefined ? plural : `${plural}/${subresource.toLowerCase()}`;
  return `${VERBS[verb] ?? verb} ${resource} ${namespaced === undefined ? '*' : namespace}`;
}

const needed = sources.flatMap(({ file, text }) => {
  const calls = [...text.matchAll(/\.(\w+)\((?=([^)]*))/g)].filter(([, method = '']) => methods.has(method));
  const permissions = calls.map(([, method = '', args = '']) => {
    const [, literal] = /namespace: '([\w-]+)'/.exec(args) ?? [];
    const named = args.includes('namespace: SERVICES_NAMESPACE') ? 'default' : literal;
    return permissionOf(method, named ?? NAMESPACE_OF_FILE[file] ?? '*');
  });
  return [...permissions, ...(HAND_WRITTEN_REQUESTS[file] ?? [])]
    .flatMap((permission) => [permission, permission.replace(/ service$/, ' default')])
    .map((permission) => ({ file, permission }));
});

/** A service that runs its manifests as StatefulSets has this role in its namespace. */
const SERVICE_NAMESPACE_RULES = [
  { resource: 'pods', verbs: ['watch', 'patch'] },
  ...BORDER_RULES.filter(
    ({ namespace, resource }) =>
      namespace === 'default' &&
      ['events', 'pods/log', 'statefulsets', 'horizontalpodautoscalers'].includes(resource),
  ),
];

const granted = [
  ...BORDER_RULES,
  ...SERVICE_NAMESPACE_RULES.map((rule) => ({ ...rule, namespace: 'service' })),
].flatMap(({ resource, verbs, namespace = '*' }) => verbs.map((verb) => `${verb} ${resource} ${namespace}`));

test('the border has the permission for each of its Kubernetes calls', () => {
  assert.ok(needed.some(({ permission }) => permission === 'create pods/eviction *'));
  const isGranted = (permission: Permission) =>
    granted.includes(permission) || granted.includes(permission.replace(/\S+$/, '*'));
  assert.deepEqual(
    needed.filter(({ permission }) => !isGranted(permission)),
    [],
    ADVICE,
  );
});

test('the border has no permission that it does not use', () => {
  const used = new Set(needed.map(({ permission }) => permission));
  assert.deepEqual(
    granted.filter((permission) => !used.has(permission)),
    [],
    ADVICE,
  );
});

test('the files that write their own requests are listed here, unless they run as cluster-admin', () => {
  const files = sources.filter(({ text }) => HAND_WRITTEN.test(text)).map(({ file }) => file);
  assert.deepEqual(files.toSorted(), Object.keys(HAND_WRITTEN_REQUESTS).toSorted(), ADVICE);
});

test('the activities that run as cluster-admin are activities of the border', async () => {
  const served = await borderActivityLines(ROOT);
  assert.deepEqual(
    ADMIN_ACTIVITIES.filter((name) => !served.includes(name)),
    [],
  );
});
