import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { V1Node, V1Pod } from '@kubernetes/client-node';
import pMap from 'p-map';
import { createCollectionClient } from '../../activities/cloud/kubernetes/collections.ts';
import { CODE_ROOT } from '../../bin/installation.ts';
import { PlayedCluster } from '../../test/node-roll/played-cluster.ts';
import type { Bench } from '../bench.ts';
import { Measurements } from '../measurement.ts';

const NODES = 1_000;
const PODS = 30_000;
const REPLICAS = 10;

/** Prints the process's largest resident size, in KiB. */
const PEAK_MEMORY = `data:text/javascript,process.on('exit', () => console.error(process.resourceUsage().maxRSS))`;

export const nodeRollPlan: Bench = {
  name: 'node-roll-plan',
  what: 'The plan of a node roll for 1,000 nodes and 30,000 pods, from a real API server',
  async run({ say, repeat }) {
    const cluster = await PlayedCluster.start(false);
    const figures = new Measurements();
    try {
      say('creating the nodes and the pods');
      await fill(cluster);
      const command = [
        `--import=${PEAK_MEMORY}`,
        join(CODE_ROOT, 'clients/cli/main.ts'),
        'node',
        'roll',
        '--plan',
      ];
      const options = [`--kubeconfig=${cluster.kubeconfig}`, '--run=true', '--expect=reboot'];
      for (let round = 0; round < repeat; round++) {
        const plan = () => promisify(execFile)(process.execPath, [...command, ...options]);
        const { stderr } = await figures.time('time', plan, { target: 10 });
        figures.add('memory', Number(stderr.trim().split('\n').at(-1)) / 1_024, { unit: 'MiB', target: 500 });
      }
      return figures.all();
    } finally {
      await cluster.stop();
    }
  },
};

async function fill({ access, api }: PlayedCluster): Promise<void> {
  const objects = createCollectionClient(access, new AbortController().signal);
  const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
  await pMap(range(NODES), (at) => api.core.createNode({ body: node(at) }), { concurrency: 20 });
  const type = { apiVersion: 'v1', kind: 'Pod', plural: 'pods', namespaced: true };
  const create = async (at: number): Promise<void> => {
    const { metadata } = await objects.create(type, pod(at) as never);
    const body = { status: { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] } };
    await api.core.patchNamespacedPodStatus({ namespace: 'default', name: metadata.name, body });
  };
  await pMap(range(PODS), create, { concurrency: 30 });
}

const node = (at: number): V1Node => ({
  metadata: { name: `node-${at}`, labels: { 'kubernetes.io/hostname': `node-${at}` } },
  status: {
    allocatable: { cpu: '16', memory: '64Gi', pods: '110' },
    conditions: [{ type: 'Ready', status: 'True' }],
  },
});

function pod(at: number): V1Pod {
  const app = `app-${Math.floor(at / REPLICAS)}`;
  const owner = {
    apiVersion: 'apps/v1',
    kind: 'ReplicaSet',
    name: `${app}-5d4f`,
    uid: app,
    controller: true,
  };
  const env = Array.from({ length: 10 }, (_, number) => ({
    name: `SETTING_${number}`,
    value: `value of ${app}`,
  }));
  const resources = { requests: { cpu: `${100 + (Math.floor(at / REPLICAS) % 5) * 100}m`, memory: '512Mi' } };
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: `${app}-${at}`,
      namespace: 'default',
      labels: { app, 'pod-template-hash': '5d4f' },
      ownerReferences: [owner],
    },
    spec: {
      nodeName: `node-${at % NODES}`,
      // Without controllers, each node keeps the taint that the API server has given it.
      tolerations: [{ key: 'node.kubernetes.io/not-ready', operator: 'Exists' }],
      containers: [
        {
          name: 'main',
          image: `example.com/${app}:1`,
          env,
          resources,
          readinessProbe: { httpGet: { port: 80 } },
        },
      ],
    },
  };
}
