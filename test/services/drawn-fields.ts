/** Adds, changes and removes fields of a Deployment. The API server's own schema has the fields, and its dry run judges each value. */
import { sendApiServerGetRequest } from '../../activities/cloud/kubernetes/client.ts';
import { createKubernetesObjectClient } from '../../activities/cloud/kubernetes/objects-api.ts';
import { podIssues, podNeedsOf } from '../../domain/services/spec/zone-rules.ts';

const POD = ['spec', 'template', 'spec'];
const ROOTS = [['spec'], POD, POD, [...POD, 'containers', 0], [...POD, 'containers', 0]];
const TEXTS = [
  'one',
  'two',
  'one',
  'two',
  '/one',
  '/two',
  '10.0.0.1',
  'In',
  'Exists',
  'metadata.name',
  'linux',
  'cpu',
  'Always',
];
const TRIES = 12;

/** The comparison draws these itself, or needs them as they are. A selector cannot change. */
const FIXED =
  /^spec\.(replicas|selector|template\.spec\.containers\.0\.(name|image|env\.0|ports\.0|envFrom\.[01]))(\.|$)/;
/** These can keep pods from starting in the test's zone, so only a Deployment without replicas gets them. */
const UNSCHEDULABLE =
  /"(paused|progressDeadlineSeconds|node(Name|Selector|Affinity)|required\w+|DoNotSchedule|schedul\w+|readinessGates|resourceClaims|persistentVolumeClaim|ephemeral|finalizers|ownerReferences|runtimeClassName|priority\w*|preemptionPolicy|overhead|\w+Disk|awsElasticBlockStore|rbd|iscsi)"/;

const at = (object, path) => path.reduce((value, key) => value?.[key], object);

const pathsIn = (value, path = []) =>
  value instanceof Object
    ? Object.entries(value).flatMap(([key, item]) => {
        const next = [...path, Array.isArray(value) ? Number(key) : key];
        return [next, ...pathsIn(item, next)];
      })
    : [];

export async function openDeploymentSchema(access) {
  const { signal } = new AbortController();
  const { body } = await sendApiServerGetRequest(access, '/openapi/v3/apis/apps/v1', signal);
  const { schemas } = JSON.parse(body).components;
  const api = createKubernetesObjectClient(access, signal, { dryRun: true });
  const resolve = (schema) => schemas[(schema.allOf?.[0] ?? schema).$ref?.split('/').at(-1)] ?? schema;
  const partOf = (schema, key) =>
    resolve(schema.properties?.[key] ?? schema.items ?? schema.additionalProperties);
  const schemaAt = (path) => path.reduce(partOf, schemas['io.k8s.api.apps.v1.Deployment']);

  /** `value` with one more part, or a new value. */
  function grown(schema, value, pick) {
    if (schema.type === 'array') {
      const index = pick([0, value?.length ?? 0]);
      return (value ?? []).toSpliced(index, 1, grown(partOf(schema), value?.[index], pick));
    }
    if (schema.type !== 'object')
      return pick(schema.enum ?? { string: TEXTS, boolean: [true, false] }[schema.type] ?? [1, 2]);
    if (!schema.properties && !schema.additionalProperties) return {};
    const usual = ['name', 'image'].filter((key) => schema.properties?.[key]?.type === 'string');
    const needed = value ? [] : [...(schema.required ?? []), ...usual];
    const keys = [...needed, pick(Object.keys(schema.properties ?? { cpu: 1, memory: 1 }))];
    return {
      ...value,
      ...Object.fromEntries(keys.map((key) => [key, grown(partOf(schema, key), value?.[key], pick)])),
    };
  }

  const canRun = async ({ metadata, spec }) =>
    !UNSCHEDULABLE.test(JSON.stringify(spec)) &&
    api
      .create({ apiVersion: 'v1', kind: 'Pod', metadata, spec: spec.template.spec }, 'default')
      .catch(() => false);

  /** The list entries whose merge key is missing or repeated. kubectl and Helm refuse or lose a change to such an entry. */
  const unmergeableIn = (deployment) =>
    JSON.stringify(
      pathsIn(deployment).flatMap((path) => {
        const list = at(deployment, path);
        const key = Array.isArray(list) && schemaAt(path)['x-kubernetes-patch-merge-key'];
        return key
          ? list.filter((one) => !one[key] || list.filter((other) => other[key] === one[key]).length > 1)
          : [];
      }),
    );

  /** The zone refuses pods with access to their node, as the manual says. */
  const isAccepted = async (deployment, base) =>
    pathsIn(base).every(
      (path) => at(base, path) instanceof Object || at(deployment, path) === at(base, path),
    ) &&
    pathsIn(deployment).every((path) => !FIXED.test(path.join('.')) || at(base, path) !== undefined) &&
    (await api.create(deployment, 'default').catch(() => false)) &&
    podIssues('pods', podNeedsOf(at(deployment, POD)), {}).length === 0 &&
    (base.spec.replicas === 0 || (await canRun(deployment)));

  /** Returns the Deployment with one edit, and the edit's name. The fields of `base` stay. */
  return async function edit(deployment, base, pick) {
    const drawn = pathsIn(deployment).filter((path) => at(base, path) === undefined);
    const action = drawn.length === 0 ? 'add' : pick(['add', 'add', 'change', 'remove']);
    const root = pick(ROOTS);
    const path = action === 'add' ? [...root, pick(Object.keys(schemaAt(root).properties))] : pick(drawn);
    const tried = new Set([JSON.stringify(deployment)]);
    for (let attempt = 0; attempt < (action === 'remove' ? 1 : TRIES); attempt++) {
      const next = structuredClone(deployment);
      const parent = at(next, path.slice(0, -1));
      const key = path.at(-1);
      if (action !== 'remove')
        parent[key] = grown(schemaAt(path), action === 'add' ? parent[key] : undefined, pick);
      else if (Array.isArray(parent)) parent.splice(key, 1);
      else delete parent[key];
      if (
        !tried.has(JSON.stringify(next)) &&
        tried.add(JSON.stringify(next)) &&
        unmergeableIn(next) === unmergeableIn(deployment) &&
        (await isAccepted(next, base))
      )
        return { next, name: `${action} ${path.join('.')}` };
    }
    return edit(deployment, base, pick);
  };
}
