/** The border's part of a rotation: it updates what Kubernetes and its pods keep of the old keys. */
import { readFileSync } from 'node:fs';
import type { V1ListMeta, V1ObjectMeta, V1Pod } from '@kubernetes/client-node';
import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import { certificatesOfBundle } from '../../domain/pki/keyset.ts';
import { connectKubernetes, type CertificateAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { asActivity } from '../runtime/failures.ts';

type Api = ReturnType<typeof connectKubernetes>;

/** Marks the pod templates and Secrets that a rotation has handled, so that a retry leaves them alone. */
const ROTATION_ANNOTATION = 'zonewright.dev/rotation';
const ROOT_CA = 'kube-root-ca.crt';
/** Aggregated API servers read from this ConfigMap which client certificates they accept. */
const CLIENT_CAS = { namespace: 'kube-system', name: 'extension-apiserver-authentication' } as const;
const DELAY_MS = 2_000;
const PAGE_SIZE = 250;

const connect = (access: CertificateAccess): Api =>
  connectKubernetes(access, Context.current().cancellationSignal);

export const clusterKeyQueries = (access: CertificateAccess) => ({
  /** Waits until every namespace offers its pods all Kubernetes CAs that this border trusts. */
  'pki.published': asActivity("read the cluster's CA bundles", async (_input: object): Promise<void> => {
    const { core } = connect(access);
    const trusted = certificatesOfBundle(readFileSync(access.caFile, 'utf8'));
    const late = await collect(
      (page) => core.listConfigMapForAllNamespaces({ ...page, fieldSelector: `metadata.name=${ROOT_CA}` }),
      ({ data }) => !trusted.every((pem) => data?.['ca.crt']?.includes(pem)),
    );
    if (late.length > 0) throw new NotYet(`waiting for the new CA in ${namesOf(late)}`, DELAY_MS);
  }),
});

export interface RestartPodsInput {
  /** A workload is restarted once for each value. */
  readonly rotation: string;
  readonly createdBefore: string;
  /** Whether to wait until the old pods have ended. Default: true. */
  readonly wait?: boolean;
}

export const clusterKeyMutations = (access: CertificateAccess) => ({
  /** Restarts the workloads of older pods that mount the cluster's CA, and waits until no such pod is left. */
  'pki.restartPods': asActivity(
    'restart the pods that know only the old CA',
    async ({ rotation, createdBefore, wait = true }: RestartPodsInput): Promise<void> => {
      const api = connect(access);
      const pods = await collect(
        (page) => api.core.listPodForAllNamespaces(page),
        (pod) => knowsOnlyOldCa(pod, rotation, new Date(createdBefore)),
      );
      if (pods.length === 0) return;
      const ownerOf = (pod: V1ObjectMeta) => controllerOf(pod)?.uid ?? pod.uid;
      const unmanaged: V1ObjectMeta[] = [];
      for (const group of Map.groupBy(pods, ownerOf).values())
        if (!(await restartWorkloadOf(api, group[0] ?? {}, rotation))) unmanaged.push(...group);
      if (!wait) return;
      const hint = `; no Deployment, DaemonSet or StatefulSet restarts ${namesOf(unmanaged)}: delete them, or resume with --no-restart-pods`;
      throw new NotYet(`waiting for ${namesOf(pods)} to end${unmanaged.length > 0 ? hint : ''}`, DELAY_MS);
    },
  ),

  /** Removes the token from each Secret of a service account, and waits until Kubernetes has signed a new one. */
  'pki.reissueTokens': asActivity(
    'reissue the tokens in Secrets',
    async ({ rotation }: { readonly rotation: string }): Promise<void> => {
      const { core } = connect(access);
      const fieldSelector = 'type=kubernetes.io/service-account-token';
      const pending = await collect(
        (page) => core.listSecretForAllNamespaces({ ...page, fieldSelector }),
        ({ metadata, data }) => !isMarked(metadata, rotation) || data?.['token'] === undefined,
      );
      const body = { metadata: markOf(rotation), data: { token: null } };
      for (const { namespace = '', name = '' } of pending.filter((one) => !isMarked(one, rotation)))
        await undefinedIf404(core.patchNamespacedSecret({ namespace, name, body }));
      if (pending.length > 0) throw new NotYet(`waiting for new tokens in ${namesOf(pending)}`, DELAY_MS);
    },
  ),

  /** API servers only add CAs to this ConfigMap. After a deletion they write it again, with the current CAs alone. */
  'pki.resetClientCas': asActivity('reset the client CAs', async (_input: object): Promise<void> => {
    await undefinedIf404(connect(access).core.deleteNamespacedConfigMap(CLIENT_CAS));
  }),
});

/** Returns the metadata of the matching objects. It holds only one page of whole objects at a time. */
async function collect<T extends { metadata?: V1ObjectMeta }>(
  list: (page: { limit: number; _continue?: string }) => Promise<{ items: T[]; metadata?: V1ListMeta }>,
  matches: (item: T) => boolean,
): Promise<V1ObjectMeta[]> {
  const found: V1ObjectMeta[] = [];
  let next: string | undefined;
  do {
    const { items, metadata } = await list({ limit: PAGE_SIZE, ...(next && { _continue: next }) });
    for (const { metadata: object = {} } of items.filter(matches)) {
      delete object.managedFields;
      found.push(object);
    }
    next = metadata?._continue;
  } while (next);
  return found;
}

function namesOf(objects: readonly V1ObjectMeta[]): string {
  const names = objects.slice(0, 5).map(({ namespace, name }) => `${namespace}/${name}`);
  return (
    names.join(', ') + (objects.length > names.length ? ` and ${objects.length - names.length} more` : '')
  );
}

const markOf = (rotation: string) => ({ annotations: { [ROTATION_ANNOTATION]: rotation } });
const isMarked = (metadata: V1ObjectMeta | undefined, rotation: string): boolean =>
  metadata?.annotations?.[ROTATION_ANNOTATION] === rotation;
const controllerOf = (metadata: V1ObjectMeta | undefined) =>
  metadata?.ownerReferences?.find(({ controller }) => controller);

function knowsOnlyOldCa({ metadata, spec, status }: V1Pod, rotation: string, createdBefore: Date): boolean {
  const mountsCa = (spec?.volumes ?? [])
    .flatMap((volume) => [volume, ...(volume.projected?.sources ?? [])])
    .some(({ configMap }) => configMap?.name === ROOT_CA);
  const hasEnded = metadata?.deletionTimestamp !== undefined || /Succeeded|Failed/.test(status?.phase ?? '');
  const isOld = (metadata?.creationTimestamp ?? createdBefore) < createdBefore;
  return mountsCa && !hasEnded && isOld && !isMarked(metadata, rotation);
}

/** Does what `kubectl rollout restart` does, once for each rotation. Returns false if the pod has no such workload. */
async function restartWorkloadOf({ apps }: Api, pod: V1ObjectMeta, rotation: string): Promise<boolean> {
  const { namespace = '' } = pod;
  let owner = controllerOf(pod);
  if (owner?.kind === 'ReplicaSet') {
    const set = await undefinedIf404(apps.readNamespacedReplicaSet({ namespace, name: owner.name }));
    owner = controllerOf(set?.metadata);
  }
  if (owner?.apiVersion !== 'apps/v1') return false;
  const patch = { namespace, name: owner.name, body: { spec: { template: { metadata: markOf(rotation) } } } };
  if (owner.kind === 'Deployment') await undefinedIf404(apps.patchNamespacedDeployment(patch));
  else if (owner.kind === 'DaemonSet') await undefinedIf404(apps.patchNamespacedDaemonSet(patch));
  else if (owner.kind === 'StatefulSet') await undefinedIf404(apps.patchNamespacedStatefulSet(patch));
  else return false;
  return true;
}
