/** What a plan says about objects that the API server accepts, but that may not work as their author expects. */
import pMap from 'p-map';
import { isBuiltIn, isConfiguration, type BundledObject } from '../../domain/applications/bundle.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { mapAt, needsOf, podSpecIn, referencesOf } from '../../domain/applications/references.ts';
import { printable } from '../../domain/text/printable.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import { bundledRef, CONCURRENT_REQUESTS, type ApplicationCluster, type LiveObject } from './cluster.ts';
import { formerInstaller } from './objects.ts';
import { objectKey } from '../../domain/services/spec/deployment.ts';
import { valueAt } from '../../domain/unknown-values.ts';

export const HELM_RECORD_NOTE = '"helm uninstall';

export function notesOnObject(one: BundledObject, live: LiveObject): string[] {
  const { 'meta.helm.sh/release-name': release, 'meta.helm.sh/release-namespace': namespace } =
    live.metadata.annotations ?? {};
  if (release === undefined || formerInstaller(one.content, live) !== 'Helm') return [];
  return [
    printable(
      `${HELM_RECORD_NOTE} ${release}" would still delete these objects. After the release, make Helm forget them with "kubectl delete secret --namespace ${namespace} --selector owner=helm,name=${release}"`,
    ),
  ];
}

export const noteOnUnreplacedPods = (one: BundledObject): string[] =>
  valueAt(one.content, 'spec.updateStrategy.type') === 'OnDelete'
    ? [
        `${objectLabel(bundledRef(one))} has the strategy OnDelete: its pods keep their version until you delete them, and no check judges the new one`,
      ]
    : [];

/**
 * Only a Deployment's pods read versioned copies. As with Helm, a changed ConfigMap or Secret restarts no other pods.
 *
 * @param unchanged the objects that start no new pods
 * @param changed the objects that are updated
 */
export const notesOnUnreadSettings = (
  unchanged: readonly BundledObject[],
  changed: readonly BundledObject[],
): string[] =>
  unchanged
    .filter(({ content }) => isBuiltIn(content) && ['StatefulSet', 'DaemonSet'].includes(content.kind))
    .flatMap((one) => {
      const used = referencesOf(one.content);
      const isUsed = ({ namespace, content }: BundledObject): boolean =>
        namespace === one.namespace &&
        isConfiguration(content) &&
        used.has(`${content.kind} ${content.metadata.name}`);
      return changed
        .filter(isUsed)
        .map(
          (setting) =>
            `${objectLabel(bundledRef(one))} keeps its pods, which may read the changed ${objectLabel(bundledRef(setting))} only at their next start. No check would then judge that change. To restart them with it, give the pod template a checksum annotation`,
        );
    });

/** Kubernetes creates these in every namespace. */
const BUILT_IN = ['ServiceAccount default', 'ConfigMap kube-root-ca.crt'];

/** Names what the pods of the bundle need, and neither the bundle nor the cluster has. */
export async function notesOnMissingObjects(
  cluster: ApplicationCluster,
  bundle: readonly BundledObject[],
): Promise<string[]> {
  const written = new Set(bundle.map((one) => objectKey(bundledRef(one))));
  const needs = bundle
    .filter(({ content }) => isBuiltIn(content) && podSpecIn(content))
    .flatMap((one) =>
      [...needsOf(one.content)].flatMap((need) => {
        const [kind = '', name = ''] = need.split(' ');
        const apiVersion = kind === 'PriorityClass' ? 'scheduling.k8s.io/v1' : 'v1';
        const ref = { apiVersion, kind, name, namespace: one.namespace };
        return kind === 'Service' || BUILT_IN.includes(need) || written.has(objectKey(ref))
          ? []
          : { ref, by: bundledRef(one) };
      }),
    );
  const found = await pMap(needs, ({ ref }) => cluster.read(ref), CONCURRENT_REQUESTS);
  return needs
    .filter((_, at) => found[at] === undefined)
    .map(
      ({ ref, by }) =>
        `${objectLabel(by)} needs ${objectLabel(ref)}, which exists neither in the manifests nor in the cluster`,
    );
}

const REMEDY = 'with "resources" in the zone file';

export const UNCHECKED = 'gets its requests past the routers, so the error guard does not check them';

type Lister = (apiVersion: string, kind: string) => Promise<KubernetesObject[]>;

/** Lists the objects of a kind in the cluster and in the bundle. It asks for each kind once. */
export function listerOf(cluster: ApplicationCluster, bundle: readonly BundledObject[]): Lister {
  const known = new Map<string, Promise<KubernetesObject[]>>();
  return (apiVersion, kind) => {
    const written = (): KubernetesObject[] =>
      bundle.map(({ content }) => content).filter((one) => one.kind === kind);
    return known.getOrInsertComputed(kind, () =>
      cluster.list({ apiVersion, kind }).then((live) => [...live, ...written()]),
    );
  };
}

/** Names the load balancers and claims among `objects` that nothing will serve, or that bypass the routers. */
export async function notesOnServing(
  cluster: ApplicationCluster,
  objects: readonly BundledObject[],
  bundle: readonly BundledObject[],
): Promise<string[]> {
  const all = listerOf(cluster, bundle);
  const notes: string[] = [];
  for (const one of objects) {
    const problem = await servingProblem(one.content, all);
    if (problem !== undefined) notes.push(`${objectLabel(bundledRef(one))} ${problem}`);
  }
  return notes;
}

async function servingProblem(object: KubernetesObject, all: Lister): Promise<string | undefined> {
  if (object.apiVersion.startsWith('gateway.networking.k8s.io/') && object.kind.endsWith('Route'))
    return UNCHECKED;
  if (object.kind === 'Service' && valueAt(object, 'spec.type') === 'LoadBalancer')
    return (await hasLoadBalancerController(all))
      ? UNCHECKED
      : `will get no address: no controller in the zone creates load balancers. Publish its Deployment with "public_endpoints", or install one ${REMEDY}`;
  const templates = object.kind === 'StatefulSet' ? valueAt(object, 'spec.volumeClaimTemplates') : undefined;
  for (const claim of object.kind === 'PersistentVolumeClaim' ? [object] : ((templates ?? []) as unknown[])) {
    if ((await all('v1', 'PersistentVolume')).some((volume) => fits(volume, claim))) continue;
    const lack = lackingClass(
      await all('storage.k8s.io/v1', 'StorageClass'),
      'StorageClass',
      valueAt(claim, 'spec.storageClassName'),
    );
    if (lack !== undefined) return `will get no volume: ${lack}. Install a storage driver ${REMEDY}`;
  }
  return undefined;
}

/** True if the PersistentVolume has the claim's storage class. */
const fits = (volume: KubernetesObject, claim: unknown): boolean =>
  (valueAt(volume, 'spec.storageClassName') ?? '') === (valueAt(claim, 'spec.storageClassName') ?? '');

export function lackingClass(
  classes: readonly KubernetesObject[],
  kind: string,
  name: unknown,
): string | undefined {
  if (typeof name === 'string')
    return classes.some(({ metadata }) => metadata.name === name)
      ? undefined
      : `the zone has no ${kind} "${printable(name)}"`;
  const key = `${kind.toLowerCase()}.kubernetes.io/is-default-class`;
  return classes.some((one) => mapAt(one, 'metadata.annotations')[key] === 'true')
    ? undefined
    : `the zone has no default ${kind}`;
}

async function hasLoadBalancerController(all: Lister): Promise<boolean> {
  if ((await all('v1', 'Service')).some((one) => valueAt(one, 'status.loadBalancer.ingress') !== undefined))
    return true;
  const workloads = [...(await all('apps/v1', 'Deployment')), ...(await all('apps/v1', 'DaemonSet'))];
  return workloads.some((one) =>
    /load-balancer-controller|cloud-controller|metallb|kube-vip/.test(
      JSON.stringify(valueAt(one, 'spec.template.spec.containers')),
    ),
  );
}
