/** Starts a new version as a ReplicaSet that its Deployment does not own, and later hands it to the Deployment. */
import { type Deployment, isTrial } from '../../domain/applications/deployment.ts';
import type { DeploymentTarget } from '../../domain/applications/release.ts';
import { TEMPLATE_HASH_LABEL } from '../../domain/discovery/deployment-pods.ts';
import { NotYet } from '../../domain/errors.ts';
import { VERSION_ANNOTATION } from '../../domain/services/kubernetes/namespace-marker.ts';
import { bundledRef, type ApplicationCluster, type LiveObject } from './cluster.ts';
import {
  deploymentRef,
  hasTemplate,
  listReplicaSets,
  replicaSetRef,
  type ReplicaSet,
  type WantedDeployment,
} from './deployments.ts';
import { takeOverFields, formerInstaller } from './objects.ts';
import type { Snapshots } from './snapshots.ts';
import { retryOnConflict } from '../cloud/kubernetes/errors.ts';

const DELAY_MS = 100;
const REVISION_ANNOTATION = 'deployment.kubernetes.io/revision';

export interface NewVersion {
  readonly target: DeploymentTarget;
  readonly hash: string;
  readonly wanted: WantedDeployment;
}

const controlledBy = ({ apiVersion, kind, metadata: { name, uid } }: LiveObject): object[] => [
  { apiVersion, kind, name, uid, controller: true, blockOwnerDeletion: kind === 'Deployment' },
];

export const saveDeployment = (
  snapshots: Snapshots,
  { target, wanted }: Omit<NewVersion, 'hash'>,
): Promise<void> =>
  snapshots.save({
    ref: deploymentRef(target),
    before: wanted.live,
    movesTraffic: true,
    keepsReplicas: wanted.isAutoscaled,
  });

/** An apply that is not meant to change the count must not undo a scaling that has happened since the Deployment was read. */
export async function applyDeployment(
  cluster: ApplicationCluster,
  wanted: WantedDeployment,
): Promise<LiveObject & Deployment> {
  const { content, live, namespace } = wanted;
  await takeOverFields(cluster, wanted, live);
  return retryOnConflict(async () => {
    const keepsCount = content.spec.replicas === live?.spec.replicas;
    const latest = keepsCount ? await cluster.read<Deployment>(bundledRef(wanted)) : undefined;
    const metadata = { ...content.metadata, resourceVersion: latest?.metadata.resourceVersion };
    const spec = { ...content.spec, replicas: (latest ?? content).spec.replicas };
    return (await cluster.api.applyAndRead({ ...content, metadata, spec }, namespace)) as LiveObject &
      Deployment;
  });
}

export const predictHandOver = async (
  { dryRun }: ApplicationCluster,
  { content, namespace }: WantedDeployment,
): Promise<Deployment> => (await dryRun.applyAndRead(content, namespace)) as Deployment;

/** Does nothing if the ReplicaSet exists. */
export async function createReplicaSet(
  cluster: ApplicationCluster,
  snapshots: Snapshots,
  version: NewVersion,
  replicas: number,
): Promise<void> {
  const { target, hash, wanted } = version;
  const ref = replicaSetRef(target, hash);
  const { namespace } = target;
  if (await cluster.read(ref)) return;
  // The template must equal the Deployment's template after the handover, including defaults and other managers' fields.
  if (formerInstaller(wanted.content, wanted.live) !== undefined) await saveDeployment(snapshots, version);
  await takeOverFields(cluster, wanted, wanted.live);
  const { spec } = await predictHandOver(cluster, wanted);
  const owner = await cluster.read({ apiVersion: 'v1', kind: 'Namespace', name: namespace });
  if (owner === undefined) throw new NotYet(`waiting for namespace "${namespace}"`, DELAY_MS);
  const labels = { ...spec.template.metadata.labels, [TEMPLATE_HASH_LABEL]: hash };
  const metadata = {
    name: ref.name,
    labels,
    annotations: { [VERSION_ANNOTATION]: target.version },
    ownerReferences: controlledBy(owner),
  };
  const selector = {
    ...spec.selector,
    matchLabels: { ...spec.selector.matchLabels, [TEMPLATE_HASH_LABEL]: hash },
  };
  const template = { ...spec.template, metadata: { ...spec.template.metadata, labels } };
  const { apiVersion, kind } = ref;
  await cluster.api.create(
    {
      apiVersion,
      kind,
      metadata,
      spec: { replicas, minReadySeconds: spec.minReadySeconds, selector, template },
    },
    namespace,
  );
}

/**
 * Gives the Deployment its new template and that template's ReplicaSet. The Deployment is paused meanwhile. Otherwise its
 * controller would create a second ReplicaSet, or treat the trial as an old version. Each step can be repeated.
 *
 * @throws {NotYet} until the Deployment controller has seen the ReplicaSet
 */
export async function handOver(
  cluster: ApplicationCluster,
  snapshots: Snapshots,
  version: NewVersion,
): Promise<void> {
  const { target, hash, wanted } = version;
  const setRef = replicaSetRef(target, hash);
  const set = await cluster.read<ReplicaSet>(setRef);
  const mustAdopt = set !== undefined && isTrial(set);
  await saveDeployment(snapshots, version);
  const content = {
    ...wanted.content,
    spec: { ...wanted.content.spec, paused: mustAdopt || wanted.live?.spec.paused === true || undefined },
  };
  const live = await applyDeployment(cluster, { ...wanted, content });
  if (mustAdopt) await adopt(cluster, version, live, set);
  if (!live.spec.paused || wanted.content.spec.paused) return;
  const adopted = await cluster.read<ReplicaSet>(setRef);
  if (
    adopted &&
    hasTemplate(adopted, live.spec.template) &&
    adopted.metadata.annotations?.[REVISION_ANNOTATION] === undefined
  )
    throw new NotYet(`waiting until Deployment "${target.name}" has adopted its new pods`, DELAY_MS);
  const { replicas } = live.spec;
  await applyDeployment(cluster, {
    ...wanted,
    live,
    content: { ...wanted.content, spec: { ...wanted.content.spec, replicas } },
  });
  await resume(cluster, target);
}

export const resume = (cluster: ApplicationCluster, target: DeploymentTarget): Promise<unknown> =>
  cluster.api.patch(deploymentRef(target), { spec: { paused: null } });

async function adopt(
  cluster: ApplicationCluster,
  { target, hash }: NewVersion,
  live: LiveObject & Deployment,
  set: ReplicaSet,
): Promise<void> {
  // If two ReplicaSets match its template, a Deployment uses the older. So delete empty matches from its revision history.
  for (const other of await listReplicaSets(cluster, target))
    if (
      other.metadata.name !== set.metadata.name &&
      !isTrial(other) &&
      other.spec.replicas === 0 &&
      hasTemplate(other, live.spec.template)
    )
      await cluster.api.remove({ ...replicaSetRef(target, hash), name: other.metadata.name });
  // These annotations tell a paused Deployment that a full trial is complete. It would otherwise shrink both versions to fit
  // maxSurge.
  const annotations = {
    [VERSION_ANNOTATION]: null,
    ...(set.spec.replicas === live.spec.replicas && {
      'deployment.kubernetes.io/desired-replicas': String(live.spec.replicas),
    }),
  };
  await cluster.api.patch(replicaSetRef(target, hash), {
    metadata: { annotations, ownerReferences: controlledBy(live) },
  });
}
