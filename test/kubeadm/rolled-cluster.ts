/** A kubeadm cluster with applications, and a laptop on which a user without root has the installed package and SSH keys. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Agent, fetch } from 'undici';
import { cacheRoot } from '../../toolchain/cache-folder.ts';
import { TOOLS } from '../../toolchain/index.ts';
import { installPackage } from '../project/installed-package.ts';
import { KubeadmCluster } from './cluster.ts';
import { NODE, type Machine, type StartedScript } from './machine.ts';

/** Long enough for a loop that trusts `Ready` to have two nodes down. */
const OFF_MS = 10_000;

export interface WebSettings {
  readonly name: string;
  readonly nodePort: number;
  readonly replicas: number;
  readonly hasPreStop: boolean;
}

/** With several replicas, it has a budget. */
export const webManifest = ({ name, nodePort, replicas, hasPreStop }: WebSettings): string => `
{ apiVersion: v1, kind: Service, metadata: { name: ${name} }, spec: { type: NodePort, selector: { app: ${name} }, ports: [{ port: 8080, nodePort: ${nodePort} }] } }
---
{ apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: ${name} }, spec: { minAvailable: ${Math.min(1, replicas - 1)}, selector: { matchLabels: { app: ${name} } } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  replicas: ${replicas}
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      containers:
        - name: web
          image: registry.test/busybox:1
          command: [sh, -c, 'trap exit TERM; echo ${name} >/tmp/index.html; httpd -f -p 8080 -h /tmp & wait']
          readinessProbe: { httpGet: { path: /, port: 8080 }, periodSeconds: 1, timeoutSeconds: 3 }
          ${hasPreStop ? 'lifecycle: { preStop: { sleep: { seconds: 5 } } }' : ''}
`;

const volume = (node: string): string => `
apiVersion: v1
kind: PersistentVolume
metadata: { name: ${node} }
spec:
  capacity: { storage: 1Gi }
  accessModes: [ReadWriteOnce]
  hostPath: { path: /srv/store, type: DirectoryOrCreate }
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: In, values: [${node}] }] }] } }
---`;

export const ETCD_NODE_PORT = 30_379;

/** A member on the disk of each of three nodes. It has no budget, so only the roll's own check protects it. */
export const etcdManifest = (nodes: readonly string[]): string => `${nodes.map(volume).join('')}
{ apiVersion: v1, kind: Service, metadata: { name: store }, spec: { clusterIP: None, publishNotReadyAddresses: true, selector: { app: store } } }
---
{ apiVersion: v1, kind: Service, metadata: { name: store-clients }, spec: { type: NodePort, selector: { app: store }, ports: [{ port: 2379, nodePort: ${ETCD_NODE_PORT} }] } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: store }
spec:
  replicas: 3
  serviceName: store
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: store } }
  volumeClaimTemplates: [{ metadata: { name: data }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }]
  template:
    metadata: { labels: { app: store } }
    spec:
      containers:
        - name: etcd
          image: registry.test/etcd:${TOOLS['etcd-3.6'].version}-0
          env: [{ name: NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]
          command:
            - etcd
            - --name=$(NAME)
            - --data-dir=/data/etcd
            - --listen-peer-urls=http://0.0.0.0:2380
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(NAME).store:2379
            - --initial-advertise-peer-urls=http://$(NAME).store:2380
            - --initial-cluster=${[0, 1, 2].map((at) => `store-${at}=http://store-${at}.store:2380`).join(',')}
          readinessProbe: { httpGet: { path: /readyz, port: 2379 }, periodSeconds: 1, timeoutSeconds: 3 }
          volumeMounts: [{ name: data, mountPath: /data }]
`;

export interface Traffic {
  readonly sent: number;
  readonly failed: number;
  /** The longest time without a success. */
  readonly longestGapMs: number;
}

export class RolledCluster {
  readonly cluster = new KubeadmCluster();
  readonly workers = new Map<string, Machine>();
  laptop!: Machine;
  #publicKey = '';

  async open(workers: readonly string[]): Promise<this> {
    const { cluster } = this;
    await cluster.open();
    const home = mkdtempSync(join(tmpdir(), 'zonewright-package-'));
    installPackage(home);
    const [cp, laptop] = await Promise.all([cluster.boot('cp1', 10), cluster.boot('laptop', 11)]);
    this.laptop = laptop;
    await laptop.copyIn(join(home, 'zonewright'), '/opt/zonewright');
    rmSync(home, { recursive: true });
    await cluster.init(cp);
    await this.#setUpLaptop(cp);
    await Promise.all(workers.map((name, at) => this.addWorker(name, 12 + at)));
    // The probe must meet this level. The applications are in another namespace.
    await cluster.kubectl('label namespace default pod-security.kubernetes.io/enforce=restricted');
    await cluster.kubectl('create namespace shop');
    return this;
  }

  async #setUpLaptop(cp: Machine): Promise<void> {
    const { laptop } = this;
    await cp.good(TAG_BUSYBOX);
    await laptop.good(`systemctl stop kubelet containerd; useradd -m alice; chmod -R a+rX /opt/zonewright
      for folder in ${NODE} ${cacheRoot()} $(realpath /opt/zonewright/node_modules/zod); do
        while [ $folder != / ]; do chmod a+x $folder 2>/dev/null || true; folder=$(dirname $folder); done
      done
      ln -sf ${NODE} /usr/local/bin; ln -sf /opt/zonewright/bin/cli.mjs /usr/local/bin/zonewright`);
    await this.asUser('cat > prod.yaml', await cp.good('cat /etc/kubernetes/admin.conf')).ended;
    const { stdout } = await this
      .asUser(`mkdir -p .cache/zonewright/tools; cp -r ${cacheRoot()}/tools/temporal .cache/zonewright/tools
      ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; printf 'User root\\nStrictHostKeyChecking no\\nUserKnownHostsFile /dev/null\\nLogLevel ERROR\\n' >.ssh/config
      cat .ssh/id_ed25519.pub`).ended;
    this.#publicKey = stdout.trim();
  }

  /** The machine has no network beyond the test, so `apt-get` only logs its calls. SSH logs in as root, because the image has no sudo. */
  async addWorker(name: string, number: number): Promise<void> {
    const machine = await this.cluster.boot(name, number);
    machine.rebootAfter(OFF_MS);
    await machine.good(`${TAG_BUSYBOX}; ctr -n k8s.io images import /images/etcd.tar
      mkdir -p .ssh; echo '${this.#publicKey}' >.ssh/authorized_keys
      printf '#!/bin/sh\\nexec "$@"\\n' >/usr/local/bin/sudo; chmod +x /usr/local/bin/sudo
      printf '#!/bin/sh\\necho "$1" | tee -a /var/log/apt-calls\\n' >/usr/local/bin/apt-get; chmod +x /usr/local/bin/apt-get
      ssh-keygen -A; systemctl unmask ssh; systemctl enable --now ssh`);
    await this.cluster.join(machine);
    await this.cluster.kubectl(`label node ${name} pool=general`);
    this.workers.set(name, machine);
  }

  /** Starts a shell script in the user's home folder on the laptop. */
  asUser(script: string, input = ''): StartedScript {
    const quoted = `'${script.replaceAll("'", String.raw`'\''`)}'`;
    const user =
      'setpriv --reuid=alice --regid=alice --init-groups env -u KUBECONFIG HOME=/home/alice USER=alice';
    return this.laptop.start(`cd /home/alice; exec ${user} bash -ec ${quoted}`, input);
  }

  async deploy(manifest: string): Promise<void> {
    await this.cluster.kubectl('apply -n shop -f -', manifest);
    await this.cluster.kubectl('rollout status -n shop deployments,statefulsets --timeout=240s');
  }

  /** Sends ten requests a second through the control-plane node, each on a new connection. The returned function stops that. */
  sendRequests(nodePort: number, path = '/', body?: string): () => Promise<Traffic> {
    const counts = { sent: 0, failed: 0, longestGapMs: 0 };
    const stopped = new AbortController();
    const open = new Set<Promise<unknown>>();
    let succeededAt = Date.now();
    const send = async (): Promise<void> => {
      const options = {
        dispatcher: new Agent(),
        signal: AbortSignal.timeout(4_000),
        ...(body && { method: 'POST', body }),
      };
      const isGood = await fetch(`http://${this.cluster.admin.address}:${nodePort}${path}`, options)
        .then(
          async (response) => (await response.text(), response.ok),
          () => false,
        )
        .finally(() => options.dispatcher.destroy());
      counts.sent += 1;
      counts.longestGapMs = Math.max(counts.longestGapMs, Date.now() - succeededAt);
      if (isGood) succeededAt = Date.now();
      else counts.failed += 1;
    };
    const sending = (async () => {
      for (; !stopped.signal.aborted; await sleep(100)) open.add(send());
    })();
    return async () => {
      stopped.abort();
      await sending;
      await Promise.all(open);
      return counts;
    };
  }
}

/** Stands in for a pull of the probe's default image. */
const TAG_BUSYBOX = 'ctr -n k8s.io images tag registry.test/busybox:1 docker.io/library/busybox:1.37';
