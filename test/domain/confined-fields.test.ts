/** Adds, changes and removes each field of the kinds that a pipeline may write. The fields come from Kubernetes' API models. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import * as models from '@kubernetes/client-node';
import { reachOfObjects } from '../../domain/approvals/confined-objects.ts';
import { widestReach } from '../../domain/approvals/confined-release.ts';
import { object } from '../services/manifest-fixtures.ts';

const template = {
  metadata: { labels: { app: 'x' } },
  spec: {
    containers: [{ name: 'web', image: 'web:1' }],
    initContainers: [{ name: 'init', image: 'web:1' }],
    volumes: [{ name: 'data' }],
  },
};
const scaled = { scaleTargetRef: { kind: 'Deployment', name: 'web' } };
const withSpec = (apiVersion, kind, spec) => object(kind, 'x', { spec }, apiVersion);
const KINDS = {
  V1ConfigMap: object('ConfigMap', 'x'),
  V1Secret: object('Secret', 'x'),
  V1Service: withSpec('v1', 'Service', {}),
  V1Deployment: withSpec('apps/v1', 'Deployment', { template }),
  V1StatefulSet: withSpec('apps/v1', 'StatefulSet', { template }),
  V1Job: withSpec('batch/v1', 'Job', { template }),
  V1CronJob: withSpec('batch/v1', 'CronJob', { jobTemplate: { spec: { template } } }),
  V1HorizontalPodAutoscaler: withSpec('autoscaling/v1', 'HorizontalPodAutoscaler', scaled),
  V2HorizontalPodAutoscaler: withSpec('autoscaling/v2', 'HorizontalPodAutoscaler', scaled),
  V1PodDisruptionBudget: withSpec('policy/v1', 'PodDisruptionBudget', {}),
};

/** Yields each scalar field's path with two values for it. */
function* fieldsOf(type, path = []) {
  const [, item] = /^Array<(.*)>$/.exec(type) ?? [];
  if (item !== undefined) return yield* fieldsOf(item, [...path, 0]);
  if (type.startsWith('{')) return yield { path: [...path, 'key'], values: ['a', 'b'] };
  const attributes = Reflect.get(models, type)?.attributeTypeMap;
  if (attributes === undefined)
    return yield {
      path,
      values: { boolean: [true, false], number: [0, 1], IntOrString: [1, 2] }[type] ?? ['a', 'b'],
    };
  for (const { baseName, type: inner } of attributes) yield* fieldsOf(inner, [...path, baseName]);
}

function withField(base, path, value) {
  const copy = structuredClone(base);
  const parent = path
    .slice(0, -1)
    .reduce((at, key, index) => (at[key] ??= path[index + 1] === 0 ? [] : {}), copy);
  parent[path.at(-1)] = value;
  return copy;
}

const WEB = object('Deployment', 'web', { spec: { replicas: 3, template } }, 'apps/v1');
function refusal(before, after) {
  const bundle = (one) => [WEB, one].map((content) => ({ content, namespace: 'shop' }));
  return widestReach(
    reachOfObjects(bundle(before), bundle(after), { namespaces: ['shop'], sharedNamespaces: [], rules: {} }),
  ).beyondService;
}

/** The manual's table of protected fields, which is written apart from the code's list of changeable ones. */
const PAGE = readFileSync(new URL('../../docs/services/pipelines.md', import.meta.url), 'utf8');
const PROTECTED = /\| protected fields[^]*?\n\n/.exec(PAGE)[0].match(/(?<=`)[\w.]+(?=`)/g);
const IDENTITY = /^(apiVersion|kind|metadata\.(name|namespace))$|^status\./;

function isProtected(name, { kind }) {
  if (name.includes('ephemeralContainers')) return true;
  if (/Affinity\.preferred|\.podAffinity\.|fsGroup|\.drop$/.test(name)) return name.endsWith('.drop');
  if (
    /\bvolumes\.(?!(name|configMap|downwardAPI|emptyDir|image|persistentVolumeClaim|projected|secret)\b)/.test(
      name,
    )
  )
    return true;
  if (/\bmetadata\.(?!(labels|annotations|name|namespace|creationTimestamp)\b)/.test(name)) return true;
  if (/scaleTargetRef\.(kind|name)/.test(name) || (/Budget|Job/.test(kind) && name.includes('spec.selector')))
    return true;
  return PROTECTED.some((field) => `.${name}.`.includes(`.${field}.`));
}

/** An item that lacks its required field is no valid Kubernetes object. */
const complete = (base, path) => {
  const [list, required, value] =
    [
      ['ports', 'containerPort', 80],
      ['volumeMounts', 'name', 'data'],
      ['persistentVolumeClaim', 'claimName', 'x'],
    ].find(([name]) => path.includes(name) && path.includes('template')) ?? [];
  if (list === undefined || path.includes('ephemeralContainers')) return base;
  return withField(
    base,
    [...path.slice(0, path.indexOf(list) + (required === 'claimName' ? 1 : 2)), required],
    value,
  );
};

for (const [model, plain] of Object.entries(KINDS))
  test(`each field of ${model} is protected, or can be added, changed and removed`, (t) => {
    const fields = [...fieldsOf(model)].filter(({ path }) => !IDENTITY.test(path.join('.')));
    const wrong = fields.flatMap(({ path, values }) => {
      const name = path.filter((key) => key !== 0).join('.');
      const base = complete(plain, path);
      const [one, other] = values.map((value) => withField(base, path, value));
      const [adding, changing, removing] = [
        [
          [base, one],
          [base, other],
        ],
        [
          [one, other],
          [other, one],
        ],
        [
          [one, base],
          [other, base],
        ],
      ].map((pairs) => pairs.map((pair) => refusal(...pair)).find(Boolean));
      if (!isProtected(name, plain))
        return (adding ?? changing ?? removing)
          ? `${name} is refused: ${adding ?? changing ?? removing}`
          : [];
      // Dropping a capability only hardens a pod. A budget or an autoscaler can return to the application's own pods.
      const isRefused =
        (adding || name.endsWith('.drop')) &&
        changing &&
        (removing || /scaleTargetRef|^spec\.selector/.test(name));
      return isRefused ? [] : `${name} is allowed`;
    });
    t.diagnostic(`${fields.length} fields`);
    assert.ok(fields.length > 10);
    assert.deepEqual(wrong, []);
    assert.match(refusal(plain, { ...plain, spec: { ...plain.spec, futureField: 1 } }), /with spec/);
  });

test('a load balancer keeps every field but the pods and ports that it leads to', () => {
  const internal = withSpec('v1', 'Service', { type: 'LoadBalancer', ports: [{ port: 80 }] });
  const free = [...fieldsOf('V1Service')]
    .filter(
      ({ path, values }) =>
        !IDENTITY.test(path.join('.')) && !refusal(internal, withField(internal, path, values[0])),
    )
    .map(({ path }) => path.join('.'));
  assert.deepEqual(
    free.filter(
      (name) =>
        !/labels|Timestamp|selector|ports\.0\.(appProtocol|name|targetPort)|session|internalTraffic|NotReady|Distribution/.test(
          name,
        ),
    ),
    [],
  );
  assert.ok(free.includes('spec.selector.key'));
});
