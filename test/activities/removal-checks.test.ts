/** Why a node is not removed automatically, according to the table in docs/operate/autoscaling.md. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  mayBeInterrupted,
  whyNodeItselfStays,
  whyPodKeepsNode,
} from '../../activities/autoscaling/removal-checks.ts';
import {
  listVolumesWithRecreatableData,
  volumeClaimsOf,
} from '../../activities/cloud/kubernetes/persistent-volumes.ts';
import { servicePlacementLabelKey } from '../../domain/zone/spec/node-labels.ts';

const whyStays = (spec, { kind = 'StatefulSet', phase = 'Running', labels, annotations } = {}) =>
  whyPodKeepsNode({
    metadata: {
      namespace: 'default',
      name: 'web-0',
      labels,
      annotations,
      ownerReferences: kind ? [{ kind, controller: true }] : [],
    },
    spec: { containers: [], ...spec },
    status: { phase },
  });

test('a node that is annotated with scale-down-disabled stays', () => {
  const annotated = (value) =>
    whyNodeItselfStays(
      { metadata: { annotations: { 'cluster-autoscaler.kubernetes.io/scale-down-disabled': value } } },
      [],
    );
  assert.match(annotated('true'), /scale-down is disabled/);
  assert.equal(annotated('false'), undefined);
});

test("Karpenter's do-not-disrupt keeps a node, on the node or on a pod", () => {
  const annotations = { 'karpenter.sh/do-not-disrupt': 'true' };
  assert.match(whyNodeItselfStays({ metadata: { annotations } }, []), /annotation/);
  assert.match(whyStays({}, { annotations }), /do-not-disrupt/);
});

test('the local volumes that a pod lists as safe to evict keep no node', () => {
  const spec = {
    volumes: [
      { name: 'cache', emptyDir: {} },
      { name: 'host', hostPath: { path: '/srv' } },
    ],
    containers: [{ volumeMounts: [{ name: 'cache' }, { name: 'host' }] }],
  };
  const listing = (names) =>
    whyStays(spec, {
      annotations: { 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes': names },
    });
  assert.match(listing('host'), /emptyDir/);
  assert.match(listing('cache'), /host path/);
  assert.equal(listing('cache,host'), undefined);
});

test('a Job keeps its node until it has succeeded or failed', () => {
  assert.match(whyStays({}, { kind: 'Job' }), /has not finished/);
  for (const phase of ['Succeeded', 'Failed']) assert.equal(whyStays({}, { kind: 'Job', phase }), undefined);
});

test('a Job that is annotated as safe to evict does not keep its node', () => {
  const annotations = { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'true' };
  assert.equal(whyStays({}, { kind: 'Job', annotations }), undefined);
});

test('a pod that has ended can no longer write to its host path, and does not keep its node', () => {
  const spec = {
    volumes: [{ name: 'host', hostPath: { path: '/srv/reports' } }],
    containers: [{ volumeMounts: [{ name: 'host' }] }],
  };
  assert.match(whyStays(spec), /host path/);
  for (const phase of ['Succeeded', 'Failed']) assert.equal(whyStays(spec, { phase }), undefined, phase);
});

test('an instance of a service that is placed on particular nodes keeps its node', () => {
  const requiring = (key, labels) => {
    const nodeSelectorTerms = [{}, { matchExpressions: [{ key: 'kubernetes.io/os' }, { key }] }];
    return whyStays(
      {
        affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
      },
      { labels },
    );
  };
  const labels = { 'zonewright.dev/service': 'web' };
  assert.equal(requiring(servicePlacementLabelKey('web'), labels), 'service web is placed on it');
  assert.equal(requiring('kubernetes.io/arch', labels), undefined);
});

test('one emptyDir on disk among other volumes keeps the node', () => {
  assert.match(whyStays({ volumes: [{ configMap: {} }, { emptyDir: {} }] }), /emptyDir/);
});

const mounting = (path, readOnly = false, list = 'containers') =>
  whyStays({
    volumes: [{ name: 'host', hostPath: { path } }],
    [list]: [{ volumeMounts: [{ name: 'other' }, { name: 'host', readOnly }] }],
  });

test('a writable host path keeps the node, unless it belongs to the system', () => {
  for (const path of ['/srv', '/var/lib/data', '/runs']) assert.match(mounting(path), /holds the host path/);
  assert.equal(mounting('/srv', true), undefined);
  for (const path of ['/usr/share', '/lib64', '/run', '/var/run/containerd', '/proc', '/sys/fs', '/dev'])
    assert.equal(mounting(path), undefined, path);
});

test('a host path that only an init container or a sidecar writes keeps the node', () => {
  assert.match(mounting('/srv', false, 'initContainers'), /holds the host path \/srv/);
});

test('a PersistentVolume keeps the nodes whose disks can hold its data', () => {
  const keeps = (spec) =>
    whyNodeItselfStays({ metadata: { name: 'a' } }, [{ metadata: { name: 'data' }, spec }]) !== undefined;
  const tied = (key, operator = 'In', values = ['a']) => ({
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key, operator, values }] }] } },
  });
  for (const key of [
    'metadata.name',
    'kubernetes.io/hostname',
    'topology.topolvm.io/node',
    'openebs.io/nodename',
    'openebs.io/nodeid',
  ]) {
    assert.ok(keeps(tied(key)), key);
    assert.ok(!keeps(tied(key, 'NotIn')) && !keeps(tied(key, 'In', ['b'])), key);
  }
  assert.ok(keeps({ hostPath: {} }) && keeps({ local: {}, ...tied('example.com/rack') }));
  assert.ok(!keeps({ csi: {}, ...tied('topology.kubernetes.io/zone') }));
});

test('a volume counts as recreatable only if it or its own claim says so', async () => {
  const item = (name, value) => ({
    metadata: { namespace: 'shop', name, annotations: { 'zonewright.dev/recreatable': value } },
    spec: { claimRef: { namespace: 'shop', name } },
  });
  const found = await listVolumesWithRecreatableData({
    listPersistentVolume: () => ({ items: [item('cache', 'true'), item('index'), item('database')] }),
    listPersistentVolumeClaimForAllNamespaces: () => ({
      items: [item('index', 'true'), item('database', 'false')],
    }),
  });
  assert.deepEqual(
    found.map(({ metadata }) => metadata.name),
    ['cache', 'index'],
  );
});

test("a pod's claims leave out its other volumes", () => {
  const volumes = [{ emptyDir: {} }, { persistentVolumeClaim: { claimName: 'data' } }];
  assert.deepEqual(volumeClaimsOf({ metadata: { namespace: 'shop' }, spec: { volumes } }), ['shop/data']);
});

test("a scale-down may interrupt only a pod below the Cluster Autoscaler's priority cutoff, or one that is safe to evict", () => {
  const annotated = (value) => ({
    metadata: { annotations: { 'cluster-autoscaler.kubernetes.io/safe-to-evict': value } },
  });
  const pods = [
    {},
    { spec: { priority: -10 } },
    annotated('false'),
    { spec: { priority: -11 } },
    annotated('true'),
  ];
  assert.deepEqual(pods.map(mayBeInterrupted), [false, false, false, true, true]);
});
