/** Which nodes hold data. The volumes are those of the projects' published manifests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { whyNodeItselfStays, whyPodKeepsNode } from '../../activities/autoscaling/removal-checks.ts';
import { dataHeldByNode } from '../../activities/cloud/kubernetes/persistent-volumes.ts';
import { dataLostWithNode } from '../../domain/zone/state/node-data.ts';

const podOf = (kind, path, { readOnly = false, annotations } = {}) => ({
  metadata: { namespace: 'default', name: 'app', annotations, ownerReferences: [{ kind, controller: true }] },
  spec: {
    volumes: [{ name: 'host', hostPath: { path } }],
    containers: [{ volumeMounts: [{ name: 'host', readOnly }] }],
  },
  status: { phase: 'Running' },
});

for (const [what, kind, path, holds] of [
  ['a registry', 'StatefulSet', '/srv/registry', true],
  ['a database', 'ReplicaSet', '/var/lib/postgresql', true],
  ['a cache on the instance store', 'StatefulSet', '/srv/scratch/cache', false],
  ['the EBS CSI driver', 'DaemonSet', '/var/lib/kubelet', false],
  ['Fluent Bit', 'DaemonSet', '/var/log', false],
  ['Vector', 'DaemonSet', '/var/lib/vector', false],
  ['a CNI installer', 'DaemonSet', '/opt/cni/bin', false],
  ['a static pod that ships logs', 'Node', '/var/log', false],
  ['Longhorn', 'DaemonSet', '/var/lib/longhorn/', true],
  ['MinIO', 'DaemonSet', '/mnt/minio', true],
])
  test(`${what} ${holds ? 'keeps' : 'does not keep'} a watch from deleting its node`, () => {
    const pods = [podOf(kind, path)];
    assert.equal(dataHeldByNode('a', pods, []).length > 0, holds);
    if (holds || kind === 'DaemonSet') assert.equal(whyPodKeepsNode(pods[0]) !== undefined, holds);
  });

test('a volume that is read only, or annotated as safe to evict, is no data', () => {
  const annotations = { 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes': 'other, host' };
  const ofPod = { 'cluster-autoscaler.kubernetes.io/safe-to-evict': 'true' };
  for (const more of [{ readOnly: true }, { annotations }, { annotations: ofPod }])
    assert.deepEqual(dataHeldByNode('a', [podOf('StatefulSet', '/srv/registry', more)], []), []);
});

test("a DaemonSet's logs are no data if its pod has a second owner", () => {
  const pod = podOf('DaemonSet', '/var/log');
  pod.metadata.ownerReferences.push({ kind: 'ConfigMap', controller: false });
  assert.deepEqual(dataHeldByNode('a', [pod], []), []);
});

test('a data volume keeps what is under /srv/data through a replacement, however many volumes come first', () => {
  const volumeAt = (path) => ({ metadata: { name: path }, spec: { local: { path } } });
  const volumes = [...Array.from({ length: 30 }, (_, at) => `/srv/data/${at}`), '/mnt/other'].map(volumeAt);
  const data = dataHeldByNode('a', [], volumes);
  assert.deepEqual(dataLostWithNode(data, true), ['PersistentVolume /mnt/other']);
  assert.equal(dataLostWithNode(data, false).length, data.length);
  assert.match(whyNodeItselfStays({ metadata: { name: 'a' } }, volumes), /it holds PersistentVolume/);
});

test("what a replacement would delete is named first, and otherwise volumes keep the API server's order", () => {
  const paths = ['/mnt/a', '/srv/data/b', '/mnt/c', '/srv/data/d'];
  const volumes = paths.map((path) => ({ metadata: { name: path.at(-1) }, spec: { local: { path } } }));
  assert.deepEqual(
    dataHeldByNode('a', [], volumes).map(({ what }) => what),
    ['a', 'c', 'b', 'd'].map((name) => `PersistentVolume ${name}`),
  );
});
