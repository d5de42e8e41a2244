/** Watches the new version of a Deployment that other writers may scale or edit meanwhile. */
import { isTrial, type Deployment } from '../../domain/applications/deployment.ts';
import { ZonewrightError } from '../../domain/errors.ts';
import { objectLabel } from '../../domain/plans/application/plan-text.ts';
import { containersOf } from '../../domain/services/spec/deployment.ts';
import { watchRelease, type ReleaseWatch, type WatchResult } from '../service/soak.ts';
import { ApplicationCluster, type ApplicationAccess } from './cluster.ts';
import {
  deploymentRef,
  hasTemplate,
  listReplicaSets,
  replicaSetRef,
  templateHashOf,
  type ReplicaSet,
} from './deployments.ts';
import { lacksCapacity, type CountedVersion } from './traffic.ts';

export interface DeploymentWatch extends ReleaseWatch {
  readonly deployment: CountedVersion;
  /** The released images, if the release has a new template. */
  readonly images?: readonly string[];
}

export async function watchDeployment(
  access: ApplicationAccess,
  watch: DeploymentWatch,
): Promise<WatchResult> {
  const { deployment, count } = watch;
  if (count === 0) return watchRelease(access, watch);
  const cluster = new ApplicationCluster(access, '');
  // Before the soak, the Deployment can still have its old template.
  const images = watch.seconds === undefined ? undefined : watch.images;
  const pods = await currentPods(cluster, deployment, images);
  return watchRelease(access, { ...watch, ...pods }, (percent, healthy) =>
    lacksCapacity(cluster, deployment, percent, healthy),
  );
}

/**
 * After `kubectl rollout restart` or `set env`, the new version runs in another ReplicaSet.
 *
 * @param images what to expect if Kubernetes has deleted the released ReplicaSet, as with `revisionHistoryLimit: 0`
 */
async function currentPods(
  cluster: ApplicationCluster,
  version: CountedVersion,
  images: readonly string[] = [],
): Promise<Partial<ReleaseWatch>> {
  const ref = deploymentRef(version);
  const set = await cluster.read<ReplicaSet>(replicaSetRef(version, version.hash));
  const live = set && isTrial(set) ? undefined : await cluster.read<Deployment>(ref);
  if (live === undefined) return {};
  if (live.spec.replicas === 0) return { count: 0 };
  if (set && hasTemplate(set, live.spec.template)) return {};
  assertImagesAreKept(objectLabel(ref), set ? imagesOf(set.spec.template) : images, live);
  const current = (await listReplicaSets(cluster, version)).find((one) =>
    hasTemplate(one, live.spec.template),
  );
  return current ? { templateHash: templateHashOf(current), isRestarted: true } : {};
}

export const imagesOf = ({ spec }: Deployment['spec']['template']): string[] =>
  containersOf(spec).map(({ image }) => image);

export function assertImagesAreKept(label: string, released: readonly string[], live: Deployment): void {
  const images = imagesOf(live.spec.template);
  if (released.some((image) => !images.includes(image)))
    throw new ZonewrightError(
      'GateFailed',
      `Another writer has changed the images of ${label} to ${images.join(', ')} during the release`,
    );
}
