/** Plans name the data on the machines that they delete. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dataStoredOnNode, isLocalVolume } from '../../activities/cloud/kubernetes/persistent-volumes.ts';
import { describeZoneDestructionImpact } from '../../planning/zones/destruction-impact.ts';
import { machineDestructionLines } from '../../planning/requests/node-remove.ts';
import { summarizeClusterResources } from '../../domain/zone/kubernetes/cluster-resources.ts';
import { activeZone } from '../workflows/decisions/zones.ts';

const volume = (name, source, key, value) => ({
  metadata: { name },
  spec: {
    ...source,
    claimRef: { namespace: 'shop', name: 'data' },
    nodeAffinity: key && {
      required: { nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'In', values: [value] }] }] },
    },
  },
});
const VOLUMES = [
  volume('here', { local: {} }, 'kubernetes.io/hostname', 'i-1'),
  volume('elsewhere', { local: {} }, 'kubernetes.io/hostname', 'i-2'),
  volume('lvm', { csi: {} }, 'topology.topolvm.io/node', 'i-1'),
  volume('anywhere', { hostPath: {} }),
  volume('ebs', { csi: {} }, 'topology.kubernetes.io/zone', 'us-east-1a'),
];

test('the removal of a node names its local volumes and the host paths that pods write to', () => {
  const paths = ['/var/lib/db', '/var/log', '/run/containerd'];
  const spec = {
    volumes: paths.map((path) => ({ name: path, hostPath: { path } })),
    containers: [{ volumeMounts: paths.map((name) => ({ name, readOnly: name === '/var/log' })) }],
  };
  const stored = dataStoredOnNode('i-1', [{ metadata: { namespace: 'shop', name: 'db-0' }, spec }], VOLUMES);
  assert.deepEqual(machineDestructionLines({ made: [] }, { machine: 'worker-0', parts: [] }, { stored }), [
    'machine worker-0',
    ...['here', 'lvm', 'anywhere'].map((name) => `local data: PersistentVolume ${name} of shop/data`),
    'local data: host path /var/lib/db of shop/db-0',
  ]);
});

test('the destruction of a zone does not claim that local volumes stay', () => {
  const found = VOLUMES.map((one) => ({ volume: one.metadata.name, isLocal: isLocalVolume(one) }));
  const text = describeZoneDestructionImpact(
    activeZone().manifest,
    [],
    summarizeClusterResources(found, 0),
  ).join('\n');
  assert.match(
    text,
    /^leaves volumes in the account: ebs\ndeletes the volumes .*: here, elsewhere, lvm, anywhere$/m,
  );
});

test('the destruction of a monitored zone names its logs', () => {
  const textOf = (monitoring: boolean): string =>
    describeZoneDestructionImpact(activeZone({ monitoring }).manifest!, [], undefined).join('\n');
  assert.match(textOf(true), /^deletes all stored logs of the zone/m);
  assert.doesNotMatch(textOf(false), /logs/);
});
