/** Reads, stops and starts the static pods of a node that kubeadm has set up. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ClientError } from '../../connections/errors.ts';
import {
  COMPONENTS,
  flagOf,
  readStaticPod,
  type Component,
  type EtcdMember,
  type StaticPod,
  type StaticPods,
} from '../../domain/kubeadm/static-pods.ts';
import { acceptsConnections, addressOfEndpoint } from '../../connections/tcp.ts';
import { moveDurably } from './files.ts';
import { runProgram, stopComponent } from './programs.ts';
import type { ControlPlane } from './steps.ts';

export const KUBERNETES = '/etc/kubernetes';
export const MANIFESTS = `${KUBERNETES}/manifests`;
export const OWN_FOLDER = `${KUBERNETES}/zonewright-restore`;
/** Where the manifests are while the control plane must not run. */
const STOPPED = `${OWN_FOLDER}/manifests`;

interface Manifest {
  readonly file: string;
  readonly component: Component;
  readonly pod: StaticPod;
}

/** The kubelet reads every file without a leading dot, so a copy such as `etcd.yaml.bak` counts too. */
export const manifestsIn = (folder: string): Manifest[] =>
  (existsSync(folder) ? readdirSync(folder) : [])
    .map((name) => join(folder, name))
    .filter((file) => !basename(file).startsWith('.') && statSync(file, { throwIfNoEntry: false })?.isFile())
    .flatMap((file) => {
      const found = readStaticPod(readFileSync(file, 'utf8'));
      return found ? { file, ...found } : [];
    });

const allManifests = (): Manifest[] => [...manifestsIn(STOPPED), ...manifestsIn(MANIFESTS)];

export const readStaticPods = (): StaticPods =>
  Object.fromEntries(allManifests().map(({ component, pod }) => [component, pod]));

/** The files that define the same pod. Which of them the kubelet uses can change when it starts. */
export const competingManifests = (): string[] =>
  [...Map.groupBy(allManifests(), ({ component }) => component).values()]
    .filter((ofComponent) => ofComponent.length > 1)
    .flatMap((ofComponent) => ofComponent.map(({ file }) => file));

/** The pods of the node keep running without their kubelet. */
export async function stopKubeletAndApiServer(): Promise<void> {
  await runProgram('systemctl', 'stop', 'kubelet');
  await Promise.all(COMPONENTS.filter((one) => one !== 'etcd').map((one) => stopComponent(one)));
}

export async function stopEtcd({ peerUrl }: EtcdMember): Promise<void> {
  const { etcd } = readStaticPods();
  if (etcd) await stopComponent('etcd', flagOf(etcd, 'data-dir'));
  if (await acceptsConnections(addressOfEndpoint(peerUrl)))
    throw new ClientError('failed', `Cannot stop etcd: another program still listens at ${peerUrl}`);
}

export async function startKubelet(): Promise<void> {
  await runProgram('systemctl', 'start', 'kubelet');
}

async function start(): Promise<void> {
  for (const { file } of manifestsIn(STOPPED)) moveDurably(file, join(MANIFESTS, basename(file)));
  await startKubelet();
}

function hideManifests(isHidden: (component: Component) => boolean): void {
  for (const { file, component } of manifestsIn(MANIFESTS))
    if (isHidden(component)) moveDurably(file, join(STOPPED, basename(file)));
}

export const survivingControlPlane = (member: EtcdMember, hasData: () => boolean): ControlPlane => ({
  async stopApiServer() {
    await stopKubeletAndApiServer();
    // After a reboot, etcd must still catch up with the other members.
    hideManifests((component) => component !== 'etcd');
  },
  stopEtcd() {
    hideManifests((component) => component === 'etcd');
    return stopEtcd(member);
  },
  startRestored: start,
  // Without data, the first node's etcd would form an empty cluster, and the kubelets would stop all pods.
  startPrevious() {
    if (hasData()) return start();
    hideManifests(() => true);
    return startKubelet();
  },
});
