/** Reads a service's Deployment, its ReplicaSets, and its desired state. */
import type { BundledObject } from '../../domain/applications/bundle.ts';
import { desiredDeployment, type Deployment } from '../../domain/applications/deployment.ts';
import { mapAt } from '../../domain/applications/references.ts';
import type { DeploymentName, DeploymentTarget } from '../../domain/applications/release.ts';
import { TEMPLATE_HASH_LABEL } from '../../domain/discovery/deployment-pods.ts';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { objectKey, type PodTemplate } from '../../domain/services/spec/deployment.ts';
import type { KubernetesObject, ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { deploymentAround } from '../../domain/store/migrations/stateful-set-services.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import { bundledRef, type ApplicationCluster, type LiveObject } from './cluster.ts';

export interface ReplicaSet extends LiveObject {
  readonly spec: { readonly replicas: number; readonly template: PodTemplate };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly replicas?: number;
    readonly availableReplicas?: number;
    readonly conditions?: readonly { readonly type: string; readonly message?: string }[];
  };
}

export const deploymentRef = ({
  name,
  namespace,
}: DeploymentName): ObjectRef & { readonly namespace: string } => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  name,
  namespace,
});

export const replicaSetRef = ({ name, namespace }: DeploymentName, hash: string): ObjectRef => ({
  apiVersion: 'apps/v1',
  kind: 'ReplicaSet',
  name: `${name}-${hash}`,
  namespace,
});

export const listReplicaSets = (
  cluster: ApplicationCluster,
  { service, namespace }: DeploymentName,
): Promise<ReplicaSet[]> =>
  cluster.list<ReplicaSet>(
    { apiVersion: 'apps/v1', kind: 'ReplicaSet', namespace },
    `${SERVICE_LABEL}=${service}`,
  );

export const templateHashOf = ({ metadata }: LiveObject): string =>
  metadata.labels?.[TEMPLATE_HASH_LABEL] ?? '';

/** Compares templates as the Deployment controller does. */
export function hasTemplate({ spec }: ReplicaSet, template: unknown): boolean {
  const { [TEMPLATE_HASH_LABEL]: _hash, ...labels } = spec.template.metadata.labels;
  return isEqualJson({ ...spec.template, metadata: { ...spec.template.metadata, labels } }, template);
}

export interface WantedDeployment extends BundledObject {
  readonly content: Deployment;
  readonly live: (LiveObject & Deployment) | undefined;
  readonly isAutoscaled: boolean;
}

/** Computes the desired Deployments of a release. */
export class WantedDeployments {
  readonly #cluster: ApplicationCluster;
  readonly #restartedAt: string | undefined;
  readonly #written: ReadonlyMap<string, BundledObject>;
  readonly #autoscalers: Promise<ReadonlyMap<string, number>>;

  /** @param restartedAt set for a restart */
  constructor(
    cluster: ApplicationCluster,
    bundle: readonly BundledObject[],
    restartedAt: string | undefined,
  ) {
    this.#cluster = cluster;
    this.#restartedAt = restartedAt;
    this.#written = new Map(bundle.map((one) => [objectKey(bundledRef(one)), one]));
    this.#autoscalers = minimumsOfAutoscalers(cluster, bundle);
    this.#autoscalers.catch(() => undefined); // reported by `of`
  }

  /** @param numberedCount how many pods of the service belong to StatefulSets */
  async of(target: DeploymentTarget, numberedCount: number): Promise<WantedDeployment> {
    const { name, namespace, template } = target;
    const ref = deploymentRef(target);
    const live = await this.#cluster.read<Deployment>(ref);
    const written = template
      ? deploymentAround(template, target, live)
      : this.#written.get(objectKey(ref))?.content;
    if (written === undefined)
      throw new ZonewrightError(
        'InvalidInput',
        `Cannot release "${target.service}": its manifests have no Deployment "${name}"`,
      );
    const minReplicas = (await this.#autoscalers).get(`${namespace}/${name}`);
    const context = { live, minReplicas, numberedCount, restartedAt: this.#restartedAt };
    const content = desiredDeployment(written as Deployment, target, context);
    return { content, namespace, digest: '', live, isAutoscaled: minReplicas !== undefined };
  }
}

/**
 * Returns `minReplicas` by Deployment. Counts the autoscalers in the bundle, and live autoscalers that the application does
 * not own.
 */
async function minimumsOfAutoscalers(
  cluster: ApplicationCluster,
  bundle: readonly BundledObject[],
): Promise<Map<string, number>> {
  const [live, { objects }] = await Promise.all([
    cluster.list({ apiVersion: 'autoscaling/v2', kind: 'HorizontalPodAutoscaler' }),
    cluster.record(),
  ]);
  const own = new Set(objects.map(objectKey));
  const foreign = live
    .map((content: KubernetesObject) => ({
      content,
      namespace: content.metadata.namespace ?? '',
      digest: '',
    }))
    .filter((one) => !own.has(objectKey(bundledRef(one))));
  return new Map(
    [...foreign, ...bundle].flatMap(({ content, namespace }) => {
      const { name, kind = 'Deployment' } = mapAt(content, 'spec.scaleTargetRef');
      const minimum = valueAt(content, 'spec.minReplicas') ?? valueAt(content, 'spec.minReplicaCount') ?? 1;
      return typeof name === 'string' && kind === 'Deployment'
        ? [[`${namespace}/${name}`, Number(minimum)] as const]
        : [];
    }),
  );
}
