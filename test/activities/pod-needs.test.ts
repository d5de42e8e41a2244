/** The expected values follow Kubernetes' pages on init containers, sidecars, pod overhead and volume topology. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { podNeeds } from '../../activities/cloud/kubernetes/pod-needs.ts';
import { whyNodeItselfStays, whyPodKeepsNode } from '../../activities/autoscaling/removal-checks.ts';
import { acceptsPod } from '../../domain/zone/kubernetes/pod-fit.ts';

const using = (cpu, more = {}) => ({ resources: { requests: { cpu } }, ...more });
const SIDECAR = { restartPolicy: 'Always' };
const requiring = (key, value) => ({
  required: { nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'In', values: [value] }] }] },
});

for (const [what, spec, cores] of [
  ['containers add up', { containers: [using('500m'), using('1')] }, 1.5],
  ['a limit stands for a missing request', { containers: [{ resources: { limits: { cpu: '2' } } }] }, 2],
  ['the largest init container counts', { initContainers: [using('3'), using('2')] }, 3],
  ['a sidecar runs beside the containers', { initContainers: [using('1', SIDECAR)] }, 2],
  ['and beside later init containers', { initContainers: [using('1', SIDECAR), using('3')] }, 4],
  ['but not beside earlier ones', { initContainers: [using('3'), using('1', SIDECAR)] }, 3],
  ["the pod's own request comes first", using('4', { overhead: { cpu: '250m' } }), 4.25],
] as const)
  test(`requests: ${what}`, () =>
    assert.equal(podNeeds({ spec: { containers: [using('1')], ...spec } }, new Map()).requests.cpu, cores));

test("a pod needs the availability zone of its claim's volume", () => {
  const key = 'topology.kubernetes.io/zone';
  const spec = { containers: [], volumes: [{ persistentVolumeClaim: { claimName: 'data' } }] };
  const volumes = new Map([['shop/data', { spec: { nodeAffinity: requiring(key, 'b') } }]]);
  const needs = podNeeds({ metadata: { namespace: 'shop' }, spec }, volumes);
  assert.deepEqual(
    ['a', 'b'].map((name) => acceptsPod({ labels: { [key]: name }, taints: [] }, needs)),
    [false, true],
  );
});

for (const [kind, volume, safeToEvict, why] of [
  ['ReplicaSet', { emptyDir: {} }, undefined, /emptyDir/],
  ['ReplicaSet', { emptyDir: {} }, 'true', /^$/],
  ['ReplicaSet', { emptyDir: { medium: 'Memory' } }, undefined, /^$/],
  ['StatefulSet', { hostPath: { path: '/srv/db' } }, undefined, /host path \/srv\/db/],
  ['DaemonSet', { hostPath: { path: '/var/log' } }, undefined, /^$/],
  ['ReplicaSet', {}, 'false', /not safe to evict/],
  ['Job', {}, undefined, /has not finished/],
  [undefined, {}, 'true', /no controller/],
] as const)
  test(`the pod of a ${kind} with ${JSON.stringify(volume)} and safe-to-evict ${safeToEvict} keeps its node: ${why.source}`, () => {
    const metadata = {
      ownerReferences: kind && [{ kind, controller: true }],
      annotations: { 'cluster-autoscaler.kubernetes.io/safe-to-evict': safeToEvict },
    };
    const spec = { containers: [{ volumeMounts: [{ name: 'v' }] }], volumes: [{ name: 'v', ...volume }] };
    assert.match(whyPodKeepsNode({ metadata, spec }) ?? '', why);
  });

test('a local volume keeps its node, even if no pod uses it', () => {
  const volumes = [
    {
      metadata: { name: 'disk' },
      spec: { local: {}, nodeAffinity: requiring('kubernetes.io/hostname', 'a') },
    },
  ];
  assert.deepEqual(
    ['a', 'b'].map((name) => whyNodeItselfStays({ metadata: { name } }, volumes)),
    ['it holds PersistentVolume disk', undefined],
  );
});
