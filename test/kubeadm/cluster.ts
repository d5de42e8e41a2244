/**
 * A real kubeadm cluster: `kubeadm init` and `join` on machines that boot, with static pods and kube-proxy. It needs root,
 * and a network namespace of its own, in which the test is a client outside the cluster and runs the S3 server.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { Agent, fetch } from 'undici';
import { raiseKernelLimits, restoreKernelLimits } from '../../sandbox/kernel-limits.ts';
import { CREDENTIALS, openTestStore, type TestStore } from '../machine/stand-ins.ts';
import { until } from '../waiting.ts';
import { BRIDGE, createBridge, Machine } from './machine.ts';
import {
  buildNodeImage,
  CONTROL_PLANE_IMAGES,
  KUBEADM_CONFIGURATION,
  NODE_TOOLS,
  WORKER_IMAGES,
  writeBelow,
} from './node-image.ts';

export const KUBEADM_TOOLS = [...NODE_TOOLS, 'etcd', 'etcdctl', 'etcdutl', 'temporal', 'versitygw'] as const;

/** A web server that answers with its name, behind a node port. */
const site = (name: string, nodePort: number) => `
{ apiVersion: v1, kind: Namespace, metadata: { name: ${name} } }
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: ${name} }
spec: { type: NodePort, selector: { app: web }, ports: [{ port: 8080, nodePort: ${nodePort} }] }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: ${name} }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: registry.test/busybox:1
          command: [sh, -c, 'trap exit TERM; echo ${name} >/tmp/index.html; httpd -f -p 8080 -h /tmp & wait']
          readinessProbe: { httpGet: { path: /, port: 8080 }, periodSeconds: 1 }
`;

export class KubeadmCluster {
  #home = mkdtempSync(join(tmpdir(), 'zonewright-kubeadm-'));
  #image = join(this.#home, 'image');
  #kernelSettings = join(this.#home, 'kernel.json');
  #machines: Machine[] = [];
  #nodePorts = new Map<string, number>();
  /** The control-plane node that runs kubectl. */
  admin!: Machine;
  store!: TestStore;

  /** Root on each machine has the AWS CLI's files for the bucket `acme-etcd`. */
  async open() {
    raiseKernelLimits('/proc/sys', this.#kernelSettings);
    await createBridge();
    this.store = await openTestStore(BRIDGE.address);
    await this.store.client.send(new CreateBucketCommand({ Bucket: 'acme-etcd' }));
    await buildNodeImage(this.#image);
    const { accessKeyId, secretAccessKey } = CREDENTIALS;
    const keys = `aws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}`;
    writeBelow(this.#image, 'root/.aws/credentials', `[default]\n${keys}\n`);
    writeBelow(
      this.#image,
      'root/.aws/config',
      `[default]\nregion = us-east-1\nendpoint_url = ${this.store.endpoint}\n`,
    );
    return this;
  }

  /** Boots a blank machine. It has the images of a control plane if its name begins with `cp`. */
  async boot(name: string, number: number) {
    const machine = new Machine(this.#home, this.#image, name, number);
    this.#machines.push(machine);
    await machine.boot();
    const images = name.startsWith('cp') ? CONTROL_PLANE_IMAGES : WORKER_IMAGES;
    await machine.good(images.map((one) => `ctr -n k8s.io images import /images/${one}.tar`).join('\n'));
    return machine;
  }

  /** @param settings further lines of the ClusterConfiguration */
  async init(machine: Machine, settings = '') {
    await machine.good('cat > kubeadm.yaml', KUBEADM_CONFIGURATION.replace('---', `${settings}\n---`));
    await machine.good('kubeadm init --config kubeadm.yaml');
    this.admin = machine;
  }

  async join(machine: Machine) {
    const key = '--certificate-key "$(kubeadm init phase upload-certs --upload-certs | tail -n 1)"';
    const flags = machine.name.startsWith('cp') ? key : '';
    await machine.good(await this.admin.good(`kubeadm token create --print-join-command ${flags}`));
  }

  kubectl = (words: string, input?: string) => this.admin.good(`kubectl ${words}`, input);

  async deploySite(name: string) {
    const nodePort = this.#nodePorts.get(name) ?? 30_080 + this.#nodePorts.size;
    this.#nodePorts.set(name, nodePort);
    await this.kubectl('apply -f -', site(name, nodePort));
  }

  /** Whether a client outside gets the site's answer through the kube-proxy of a node. */
  async answers(name: string, { address }: Machine) {
    const options = { dispatcher: new Agent(), signal: AbortSignal.timeout(1_000) };
    const text = await fetch(`http://${address}:${this.#nodePorts.get(name)}/`, options)
      .then((response) => response.text())
      .catch(() => '')
      .finally(() => options.dispatcher.destroy());
    return text.trim() === name;
  }

  untilAnswers = (name: string, machine: Machine, wanted = true) =>
    until(
      `${name} ${wanted ? 'answers' : 'is gone'} on ${machine.name}`,
      150,
      async () => (await this.answers(name, machine)) === wanted,
      250,
    );

  /** Deletes a site, and waits until a client has lost it. */
  async deleteSite(name: string, machine: Machine) {
    await this.kubectl(`delete namespace ${name}`);
    await this.untilAnswers(name, machine, false);
  }

  async close() {
    for (const machine of this.#machines) await machine.destroy();
    restoreKernelLimits('/proc/sys', this.#kernelSettings);
    await this.store?.[Symbol.asyncDispose]();
    rmSync(this.#home, { recursive: true, force: true });
  }
}
