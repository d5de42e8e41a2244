/**
 * Builds drawn namespaces with kubectl and Helm, deletes and restores them, and compares what the API server says before and
 * after. The control plane has kubeadm's admission plugins and controllers, but no nodes, so pods stay pending.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { parse } from 'yaml';
import {
  createCollectionClient,
  type CollectionClient,
} from '../../activities/cloud/kubernetes/collections.ts';
import { readBackupObjects } from '../../activities/objects/backup-objects.ts';
import { planObjectRestore } from '../../activities/objects/compare.ts';
import { writeObjects } from '../../activities/objects/write.ts';
import { obtainToolByName } from '../../toolchain/index.ts';
import { startKubeadmCluster, type KubeadmCluster } from '../attached/kubeadm.ts';
import { skipWithout } from '../optional-tools.ts';
import { isExhaustive, seed } from '../sampling.ts';
import { eventually, until } from '../waiting.ts';
import { CHART, drawNamespace, PRIORITY_CLASS, type Command } from './namespace-recipes.ts';
import { signal, yamlOf } from './objects-fixture.ts';

let cluster: KubeadmCluster;
let api: CollectionClient;
/** Every namespaced resource that the API server can list, except events. */
let resources: string;

/** Runs a command in a namespace, and returns what it has printed even if it fails. */
async function attempt(namespace: string, [line, input = '']: Command) {
  const [tool, ...args] = line.replaceAll('NAMESPACE', namespace).split(' ');
  const program = await obtainToolByName(tool as 'kubectl' | 'helm');
  const { folder, kubeconfig } = cluster;
  const options = { cwd: folder, env: { HOME: folder, KUBECONFIG: kubeconfig }, maxBuffer: 2 ** 26 };
  return new Promise<{ failed: boolean; stdout: string; stderr: string }>((resolve) => {
    const child = execFile(program, [...args, `--namespace=${namespace}`], options, (error, stdout, stderr) =>
      resolve({ failed: error !== null, stdout, stderr }),
    );
    // Most commands exit without reading.
    child.stdin?.on('error', () => {}).end(input);
  });
}

async function run(namespace: string, ...command: Command): Promise<string> {
  const { failed, stdout, stderr } = await attempt(namespace, command);
  assert.ok(!failed, `${command[0]}: ${stderr}`);
  return stdout;
}

const itemsOf = async (namespace: string, kinds: string) =>
  JSON.parse(await run(namespace, `kubectl get ${kinds} -o=json`)).items;

/** True once an object's controller has done what it can without nodes. */
function isReconciled({ kind, metadata, spec, status = {}, data, type }, all): boolean {
  const owned = all.filter((one) => one.metadata.ownerReferences?.[0]?.uid === metadata.uid);
  const isRefused = status.conditions?.some(({ type }) => type === 'ReplicaFailure');
  if (kind === 'Deployment')
    return status.observedGeneration === metadata.generation && (spec.paused || owned.length > 0);
  if (kind === 'ReplicaSet') return owned.length === spec.replicas || isRefused;
  if (kind === 'StatefulSet' || kind === 'Job')
    return owned.some((one) => one.kind === 'Pod') || spec.suspend;
  if (kind === 'ResourceQuota') return Object.keys(spec.hard).every((name) => status.used?.[name]);
  return type !== 'kubernetes.io/service-account-token' || data?.token;
}

const SETTLING = 'sa,secrets,quota,deployments,replicasets,statefulsets,jobs,pods';
const settle = (namespace: string) =>
  eventually(
    async () => {
      const all = await itemsOf(namespace, SETTLING);
      const busy = all.filter((one) => !isReconciled(one, all));
      assert.deepEqual(
        busy.map(({ kind, metadata }) => `${kind} ${metadata.name}`),
        [],
      );
      assert.ok(all.some(({ kind, metadata }) => kind === 'ServiceAccount' && metadata.name === 'default'));
    },
    60,
    500,
  );

/** What a restore cannot or must not bring back. The manual lists these under "What is restored". */
const ASSIGNED = new RegExp(
  `^(${[
    'uid|resourceVersion|generation|generateName|creationTimestamp|status',
    'clusterIPs?|nodePort|token',
    '(batch.kubernetes.io/)?controller-uid|kubernetes.io/service-account.uid',
    'deployment.kubernetes.io/revision|endpoints.kubernetes.io/last-change-trigger-time',
    'zonewright.dev/restored-by',
  ].join('|')})$`,
);

/** An object without the values that differ each time that it is created. */
function comparable(object) {
  const { kind, metadata } = object;
  const isRandom = kind === 'Pod' || kind === 'EndpointSlice';
  const name = isRandom ? metadata.name.replace(/-[^aeiouy-]{5}$/, '') : metadata.name;
  const named = { ...object, metadata: { ...metadata, name } };
  const text = JSON.stringify(named).replaceAll(/kube-api-access-\w+/g, 'kube-api-access');
  return JSON.parse(text, (key, value) => {
    const isEmpty = key === 'annotations' && Object.keys(value).length === 0;
    return isEmpty || (ASSIGNED.test(key) && value !== 'None') ? undefined : value;
  });
}

async function objectsOf(namespace: string) {
  const all = (await itemsOf(namespace, resources)).map(comparable);
  return Object.groupBy(all, ({ kind, metadata }) => `${kind} ${metadata.name}`);
}

const probe = (name: string, spec = '', container = '') =>
  yamlOf('Pod', name, `spec: { containers: [{ name: app, image: app, ${container} }], ${spec} }`);
const PROBES = [
  probe('plain'),
  probe('robot', 'serviceAccountName: robot'),
  probe('of-chart', 'serviceAccountName: shop'),
  probe('batch', 'priorityClassName: batch'),
  probe('on-host', 'hostPID: true'),
  probe('large', '', 'resources: { limits: { cpu: 3 } }'),
].join('');

/** The pods that the API server would make of the probes, and its warnings and refusals. */
async function admissionOf(namespace: string) {
  const { stdout, stderr } = await attempt(namespace, [
    'kubectl create --dry-run=server -o=json -f -',
    PROBES,
  ]);
  const admitted = stdout.split(/^(?=\{)/m).map((text) => comparable(JSON.parse(text)));
  assert.equal(admitted[0].metadata.name, 'plain', stderr);
  return { admitted, messages: stderr.split('\n') };
}

async function observe(namespace: string, hasChart: boolean) {
  const rights = await run(namespace, 'kubectl auth can-i --list --as=system:serviceaccount:NAMESPACE:robot');
  return {
    namespace: comparable(JSON.parse(await run(namespace, 'kubectl get namespace NAMESPACE -o=json'))),
    objects: await objectsOf(namespace),
    admission: await admissionOf(namespace),
    rights: rights.split('\n').toSorted(),
    releases: hasChart && parse(await run(namespace, 'helm list -o=yaml')),
    history: hasChart && parse(await run(namespace, 'helm history shop -o=yaml')),
  };
}

/** Waits until the objects stop changing, for the controllers that `isReconciled` does not know. */
async function settleFully(namespace: string): Promise<void> {
  await settle(namespace);
  let last: unknown;
  await until(`${namespace} stops changing`, 60, async () => {
    const earlier = last;
    last = await objectsOf(namespace);
    return isDeepStrictEqual(earlier, last);
  });
}

async function deleteAndRestore(namespace: string): Promise<void> {
  const scope = { namespace, isolated: false, isOtherZone: false };
  const backup = await readBackupObjects(api, scope);
  await run(namespace, 'kubectl delete namespace NAMESPACE');
  const { writes } = await planObjectRestore(api, backup, scope, {});
  const { failed } = await writeObjects(api, backup, writes, { operation: 'restore.1', signal });
  assert.deepEqual(failed.first, []);
}

/** Helm must still own its fields: it changes one and removes another. */
async function assertChartUpgrades(namespace: string): Promise<void> {
  await run(namespace, 'helm upgrade shop chart --set=colour=red,sale=false');
  assert.equal(await run(namespace, 'kubectl get configmap shop -o=jsonpath={.data}'), '{"colour":"red"}');
}

const skip = await skipWithout('kubeadm');

describe('a restored namespace behaves as the original did', { skip, concurrency: 3 }, () => {
  before(async () => {
    cluster = await startKubeadmCluster({ etcd: 'etcd' });
    const pki = (name: string) => join(cluster.folder, 'pki', name);
    const server = await cluster.kubectl('config', 'view', '-o=jsonpath={.clusters[0].cluster.server}');
    // kubeadm puts this certificate into the group of the cluster's administrators.
    const certFile = pki('apiserver-kubelet-client.crt');
    const keyFile = pki('apiserver-kubelet-client.key');
    api = createCollectionClient({ server, caFile: pki('ca.crt'), certFile, keyFile }, signal);
    mkdirSync(join(cluster.folder, 'chart/templates'), { recursive: true });
    for (const [name, text] of Object.entries(CHART))
      writeFileSync(join(cluster.folder, 'chart', name), text);
    await run('default', 'kubectl create -f -', PRIORITY_CLASS);
    const listed = await run('default', 'kubectl api-resources --namespaced --verbs=list -o=name');
    resources = listed
      .split('\n')
      .filter((name) => name && !name.startsWith('events'))
      .join();
  });
  after(() => cluster?.stop());

  for (let drawn = Number(seed); drawn < Number(seed) + (isExhaustive ? 30 : 3); drawn++) {
    const namespace = `team-${drawn}`;
    const { names, stages } = drawNamespace(drawn);
    test(`seed ${drawn}: ${names.join(', ')}`, async () => {
      await run(namespace, 'kubectl create namespace NAMESPACE');
      for (const commands of stages) {
        await settle(namespace);
        for (const command of commands) await run(namespace, ...command);
      }
      const hasChart = names.includes('chart');
      await settleFully(namespace);
      const original = await observe(namespace, hasChart);

      await deleteAndRestore(namespace);

      await settle(namespace);
      await eventually(async () => assert.deepEqual(await observe(namespace, hasChart), original), 15, 500);
      if (hasChart) await assertChartUpgrades(namespace);
    });
  }
});
