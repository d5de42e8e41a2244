/** Which objects are deleted once they leave an application or an add-on: see docs/services/manifests.md and docs/zones/add-ons.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isNeverDeleted } from '../../domain/applications/bundle.ts';
import { findObsoleteObjects } from '../../domain/zone/kubernetes/resource-changes.ts';

const object = (apiVersion, kind, more = {}) => ({ apiVersion, kind, metadata: { name: 'x' }, ...more });
const objectsOf = (kinds) =>
  Object.entries(kinds).flatMap(([apiVersion, names]) =>
    names.split(' ').map((kind) => object(apiVersion, kind)),
  );
const ALWAYS_KEPT = [
  ...objectsOf({
    v1: 'Namespace PersistentVolume PersistentVolumeClaim',
    'apiextensions.k8s.io/v1': 'CustomResourceDefinition',
  }),
  object('v1', 'Service', { metadata: { name: 'x', annotations: { 'helm.sh/resource-policy': 'keep' } } }),
];

test('a release never deletes an object that may hold data', () => {
  for (const one of [
    ...ALWAYS_KEPT,
    object('apps/v1', 'StatefulSet'),
    object('postgresql.cnpg.io/v1', 'Cluster'),
    object('v1', 'ConfigMap'),
    object('v1', 'Secret', { data: { password: '' } }),
    object('v1', 'Secret', { type: 'kubernetes.io/service-account-token', data: { extra: 'eA==' } }),
  ])
    assert.ok(isNeverDeleted(one), JSON.stringify(one));
});

test('a release deletes the objects that its manifests could bring back', () => {
  const stateless = objectsOf({
    v1: 'Service',
    'apps/v1': 'Deployment',
    'autoscaling/v2': 'HorizontalPodAutoscaler',
    'batch/v1': 'CronJob',
    'policy/v1': 'PodDisruptionBudget',
    'admissionregistration.k8s.io/v1': 'ValidatingWebhookConfiguration',
    'apiregistration.k8s.io/v1': 'APIService',
    'networking.k8s.io/v1': 'Ingress',
    'gateway.networking.k8s.io/v1': 'HTTPRoute',
    'rbac.authorization.k8s.io/v1': 'Role',
    'scheduling.k8s.io/v1': 'PriorityClass',
  });
  for (const one of [...stateless, object('v1', 'ConfigMap', { data: { a: '', b: 'set' } })])
    assert.ok(!isNeverDeleted(one), one.kind);
});

function obsoleteKinds(before, after, namespace = 'old') {
  const { deleted, kept } = findObsoleteObjects(
    [{ namespace: 'old', objects: before }],
    [{ namespace, objects: after }],
  );
  return { deleted: deleted.map(({ kind }) => kind), kept: kept.map(({ kind }) => kind) };
}

test('the removal of an add-on keeps namespaces, CRDs, volumes and annotated objects', () => {
  for (const one of ALWAYS_KEPT)
    assert.deepEqual(obsoleteKinds([one, object('v1', 'Secret')], []), {
      deleted: ['Secret'],
      kept: [one.kind],
    });
});

test('an object stays the same across API versions, but not across API groups', () => {
  const deleted = (from, to) => obsoleteKinds([object(from, 'Service')], [object(to, 'Service')]).deleted;
  assert.deepEqual(deleted('serving.knative.dev/v1beta1', 'serving.knative.dev/v1'), []);
  assert.deepEqual(deleted('v1beta3', 'v1'), []);
  assert.deepEqual(deleted('a.example.com/v1', 'b.example.com/v1'), ['Service']);
});

test('an add-on that changes its namespace leaves its namespaced objects behind, and no others', () => {
  const namespaced = objectsOf({
    v1: 'ConfigMap Endpoints LimitRange PersistentVolumeClaim Pod PodTemplate ReplicationController ResourceQuota Secret Service ServiceAccount',
    'apps/v1': 'DaemonSet Deployment ReplicaSet StatefulSet',
    'autoscaling/v2': 'HorizontalPodAutoscaler',
    'batch/v1': 'CronJob Job',
    'coordination.k8s.io/v1': 'Lease',
    'discovery.k8s.io/v1': 'EndpointSlice',
    'networking.k8s.io/v1': 'Ingress NetworkPolicy',
    'policy/v1': 'PodDisruptionBudget',
    'rbac.authorization.k8s.io/v1': 'Role RoleBinding',
  });
  const leftBehind = (one) => Object.values(obsoleteKinds([one], [one], 'new')).flat();
  for (const one of namespaced) assert.deepEqual(leftBehind(one), [one.kind]);
  assert.deepEqual(leftBehind(object('rbac.authorization.k8s.io/v1', 'ClusterRole')), []);
  assert.deepEqual(leftBehind(object('iam.aws.upbound.io/v1beta1', 'Role')), []);
});
