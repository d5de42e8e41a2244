import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clusterProblems } from '../../domain/cluster.ts';
import {
  summarizeClusterResources,
  assertVolumesRecreatable,
} from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { RecordedService } from '../../domain/services/state/record.ts';
import type { Route53RecordSet } from '../../domain/zone/dns/environment-records.ts';
import { longRunningObjects } from '../../domain/zone/kubernetes/readiness.ts';
import { planUpgrade } from '../../domain/plans/zone/upgrade.ts';
import { nodeUserData } from '../../machine/node-user-data.ts';
import { recordedService } from './recorded-service.ts';
import { activeZone, zoneFacts, zoneSpec } from './zone-fixtures.ts';

const recordFor = (zone: string): Route53RecordSet => ({
  Name: String.raw`\052.prod.example.com.`,
  Type: 'CNAME',
  TTL: 60,
  ResourceRecords: [{ Value: `border.${zone}.prod.example.com` }],
});
const plan = ({
  zone = 4,
  recorded = {},
  sets = [],
}: {
  readonly zone?: number;
  readonly recorded?: Readonly<Record<string, RecordedService>>;
  readonly sets?: readonly Route53RecordSet[];
}) =>
  planUpgrade(
    { manifest: activeZone(), ground: { recorded }, sets },
    { spec: zoneSpec({ zone }), facts: zoneFacts(), names: ['www.prod.example.com'], soakMs: 60_000 },
    nodeUserData,
  );

test("the environment's DNS records move only if they point at the old zone", () => {
  assert.deepEqual(plan({ sets: [recordFor('zone03')] }).names, [
    '*.prod.example.com',
    'www.prod.example.com',
  ]);
  assert.deepEqual(plan({ sets: [recordFor('zone02')] }).names, []);
  assert.deepEqual(plan({}).names, []);
});

test("the new zone needs a different number and must be able to run the old zone's services", () => {
  assert.throws(() => plan({ zone: 3 }), { type: 'Conflict', message: /needs a different number/ });
  assert.deepEqual(plan({ recorded: { web: recordedService('web') } }).services, ['web']);
  const db = recordedService('db');
  const recorded = { db: { ...db, spec: { ...db.spec, scheduling_group: 'databases' } } };
  assert.throws(() => plan({ recorded }), { type: 'InvalidInput', message: /databases/ });
});

test('volumes that are not marked as recreatable block an upgrade, and the first 20 are named', () => {
  const volume = (at: number, recreatable: boolean) => ({
    volume: `pv-${at}`,
    claim: `default/db-${at}`,
    recreatable,
  });
  const harmless = summarizeClusterResources([volume(1, true)], 2);
  assert.deepEqual(harmless, { volumes: 1, loadBalancers: 2 });
  assertVolumesRecreatable('zone03', harmless);
  const one = summarizeClusterResources([volume(1, true), volume(2, false)], 0);
  assert.throws(() => assertVolumesRecreatable('zone03', one), {
    type: 'Conflict',
    message: /lost: pv-2 of default\/db-2;/,
  });
  const many = summarizeClusterResources(
    Array.from({ length: 30 }, (_, at) => volume(at, false)),
    0,
  );
  assert.match(many.kept ?? '', /pv-19 of default\/db-19, 10 more$/);
});

test('clusterProblems() reports each problem once', () => {
  assert.deepEqual(clusterProblems({ problems: ['no API server'], nodesUnseen: 'no API server' }), [
    'no API server',
  ]);
  const node = { node: 'worker-0', instanceId: 'i-1', cordoned: false, pods: 1 };
  const instances = [{ service: 'web', instance: 'web@1', ready: false }];
  assert.deepEqual(
    clusterProblems({ problems: [], nodes: [{ ...node, unready: 'it is silent', instances }] }),
    ['worker-0 is not ready: it is silent', 'web@1 is not ready'],
  );
});

test("only the long-running objects among a zone's initial resources are health-checked", () => {
  const objects = [
    { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'metrics' } },
    { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { name: 'policies', namespace: 'kube-system' } },
    { apiVersion: 'batch/v1', kind: 'Job', metadata: { name: 'once' } },
  ];
  const watched = longRunningObjects(objects, 'team').map(({ namespace, name }) => `${namespace}/${name}`);
  assert.deepEqual(watched, ['team/metrics', 'kube-system/policies']);
});
