/** Adapts `examples/add-ons.yaml` to the sandbox. */
import type { V1Deployment } from '@kubernetes/client-node';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { renderChart } from '../../planning/zones/charts.ts';
import { RECREATABLE_ANNOTATION } from '../../domain/zone/kubernetes/cluster-resources.ts';
import type { InitialResourceSource } from '../../domain/zone/kubernetes/initial-resources.ts';
import { AWS_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { obtainToolByName, TOOLS } from '../../toolchain/index.ts';
import type { Machine } from '../system/machines.ts';
import { root, until } from '../system/cli.ts';
import { pipeFileInto } from './container-images.ts';
import { metricsServerChart } from './metrics-server.ts';
import type { OwnZone } from './own-zone.ts';

const env = [{ name: 'AWS_ENDPOINT_URL', value: `http://${AWS_SERVICE_ADDRESS}` }];
const image = (name: string) => ({ repository: `zonewright.dev/${name}`, tag: 'unpacked' });

/** Returns the example's add-ons, with locally built images and the sandbox's AWS endpoint. */
export async function sandboxAddOns(domain: string, folder: string): Promise<InitialResourceSource[]> {
  const charts = dirname(await obtainToolByName('add-ons'));
  const text = readFileSync(join(root, 'examples/add-ons.yaml'), 'utf8')
    .replace(/zone03\.\S+/, domain)
    .replaceAll('chart: ', `chart: ${charts}/`)
    .replace('path: ', `path: ${root}/examples/`);
  const [metrics, cloud, ebs, dashboard] = parse(text).resources;
  const changed = (source: InitialResourceSource, values: object) => ({
    ...source,
    values: { ...source.values, ...values },
  });
  const driver = changed(ebs, {
    image: image('aws-ebs-csi-driver'),
    controller: { ...ebs.values.controller, env },
    sidecars: {
      provisioner: { image: image('csi-provisioner') },
      attacher: { image: image('csi-attacher') },
      nodeDriverRegistrar: { image: image('csi-registrar') },
      livenessProbe: { image: image('livenessprobe') },
    },
  });
  return [
    changed({ ...metrics, chart: await metricsServerChart() }, { image: image('metrics-server') }),
    changed(cloud, { image: image('cloud-controller'), env }),
    await withoutResizer(driver, join(folder, 'ebs-csi.json')),
    dashboard,
  ];
}

/** Removes the resizer sidecar, whose image is not built and which the chart cannot disable. */
async function withoutResizer(source: InitialResourceSource, path: string): Promise<InitialResourceSource> {
  const helm = { program: () => obtainToolByName('helm'), kubernetesVersion: TOOLS.kubelet.version };
  const { objects } = await renderChart(source, root, helm);
  const items = objects.map(({ object }) => object) as V1Deployment[];
  for (const pod of items.flatMap(({ spec }) => spec?.template?.spec ?? []))
    pod.containers = pod.containers.filter(({ name }) => name !== 'csi-resizer');
  writeFileSync(path, JSON.stringify({ kind: 'List', items }));
  return { name: source.name, namespace: source.namespace, role: source.role, path };
}

/** Tags the images only after the import. Otherwise several pods would unpack the same large layer at once. */
const IMPORT = `set -e; ctr -n k8s.io images import -
for name in $(ctr -n k8s.io images ls -q | grep '^zonewright.dev/.*:1$'); do
  ctr -n k8s.io images tag --force "$name" "\${name%:1}:unpacked"
done`;

/** Imports the add-on images into a worker node as soon as it is up, because tests cannot reach a registry. */
export async function importImages(zone: OwnZone, name: string): Promise<Machine> {
  const archives = [await obtainToolByName('metrics-server'), await obtainToolByName('add-ons')];
  const tryImport = async () => {
    const worker = await zone.machine(name);
    for (const archive of archives) await pipeFileInto(worker, archive, 'sh', '-c', IMPORT);
    return worker;
  };
  return until(`${name} to have the images`, 1_200, tryImport, 3_000);
}

/** A StatefulSet of one pod with an EBS volume that is annotated as recreatable. */
export const DIARY = [
  {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'ebs' },
    provisioner: 'ebs.csi.aws.com',
    volumeBindingMode: 'WaitForFirstConsumer',
  },
  {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'diary' },
    spec: {
      selector: { matchLabels: { app: 'diary' } },
      template: {
        metadata: { labels: { app: 'diary' } },
        spec: {
          terminationGracePeriodSeconds: 1,
          containers: [
            {
              name: 'diary',
              image: 'zonewright.dev/busybox:1',
              command: ['sleep', '86400'],
              volumeMounts: [{ name: 'data', mountPath: '/data' }],
            },
          ],
        },
      },
      volumeClaimTemplates: [
        {
          metadata: { name: 'data', annotations: { [RECREATABLE_ANNOTATION]: 'true' } },
          spec: {
            storageClassName: 'ebs',
            accessModes: ['ReadWriteOnce'],
            resources: { requests: { storage: '1Gi' } },
          },
        },
      ],
    },
  },
];
