/** `examples/add-ons.yaml` as far as the sandbox can run it. */
import { Client, credentials } from '@grpc/grpc-js';
import type { V1Deployment } from '@kubernetes/client-node';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { renderChart } from '../../clients/zones/charts.ts';
import type { ResourceSource } from '../../domain/zone/initial-resources.ts';
import { AWS_SERVICE_ADDRESS } from '../../sandbox/network/model.ts';
import { obtain, TOOLS } from '../../sandbox/toolchain/index.ts';
import { entering, inside, type Machine } from '../system/machines.ts';
import { root } from '../system/person.ts';

const env = [{ name: 'AWS_ENDPOINT_URL', value: `http://${AWS_SERVICE_ADDRESS}` }];
const image = (name: string) => ({ repository: `zonewright.dev/${name}`, tag: '1' });

/** With images that were built here, and the sandbox for AWS. */
export async function addOnsOf(domain: string, folder: string): Promise<ResourceSource[]> {
  const charts = dirname(await obtain('add-ons'));
  const text = readFileSync(join(root, 'examples/add-ons.yaml'), 'utf8')
    .replace(/zone03\.\S+/, domain)
    .replaceAll('chart: ', `chart: ${charts}/`);
  const [policies, metrics, cloud, ebs] = parse(text).resources;
  const changed = (source: ResourceSource, values: object) => ({
    ...source,
    values: { ...source.values, ...values },
  });
  const driver = changed(ebs, {
    image: image('ebs-csi'),
    controller: { ...ebs.values.controller, env },
    sidecars: { provisioner: { image: image('csi-provisioner') } },
    node: { enableLinux: false, enableWindows: false },
  });
  return [
    changed(policies, { image: image('netpol') }),
    changed(metrics, { image: image('metrics-server') }),
    changed(cloud, { image: image('cloud-controller'), env }),
    await withoutSidecars(driver, join(folder, 'ebs-csi.json')),
  ];
}

/** Of those of the EBS driver only the provisioner is built; another of them would answer its probes. */
async function withoutSidecars(source: ResourceSource, path: string): Promise<ResourceSource> {
  const helm = { program: () => obtain('helm'), kubernetesVersion: TOOLS.kubelet.version };
  const items = (await renderChart(source, root, helm)).filter(Boolean) as V1Deployment[];
  for (const pod of items.flatMap(({ spec }) => spec?.template?.spec ?? []))
    pod.containers = pod.containers
      .filter((one) => one.image?.startsWith('zonewright.dev/'))
      .map(({ livenessProbe: _live, readinessProbe: _ready, ...container }) => container);
  writeFileSync(path, JSON.stringify({ kind: 'List', items }));
  return { name: source.name, namespace: source.namespace, role: source.role, path };
}

/** A short field of a protocol buffer. */
const field = (number: number, value: string | Buffer) =>
  Buffer.concat([Buffer.from([number * 8 + 2, value.length]), Buffer.from(value)]);

/** Asks the driver as its attacher would: https://github.com/container-storage-interface/spec/blob/master/csi.proto */
export async function askDriver(
  worker: Machine,
  folder: string,
  verb: 'Publish' | 'Unpublish',
  volume: string,
): Promise<void> {
  const socket = await inside(worker, 'find', '/var/lib/kubelet/pods', '-name', 'csi.sock');
  // The path of a socket has to be short.
  symlinkSync(`/proc/${entering(worker)[1][1]}/root${socket.trim()}`, join(folder, verb));
  const mountedByOne = field(3, Buffer.concat([field(2, ''), field(3, Buffer.from([8, 1]))]));
  const request = Buffer.concat([
    field(1, volume),
    field(2, worker.id),
    ...(verb === 'Publish' ? [mountedByOne] : []),
  ]);
  const client = new Client(`unix:${join(folder, verb)}`, credentials.createInsecure());
  const [method, same] = [`/csi.v1.Controller/Controller${verb}Volume`, (bytes: Buffer) => bytes];
  await new Promise<void>((resolve, reject) =>
    client.makeUnaryRequest(method, same, same, request, { deadline: Date.now() + 60_000 }, (error) =>
      error ? reject(error) : resolve(),
    ),
  ).finally(() => client.close());
}
