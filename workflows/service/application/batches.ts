/** Starts the new pods of a release in batches. Each batch waits until the one before it is ready. */
import type { TrialSizes } from '../../../activities/application/running-release.ts';
import type { DeploymentChange, Release } from '../../../domain/applications/release.ts';
import { batchSizesOf } from '../../../domain/plans/application/batches.ts';
import type { ReleasePlan } from '../../../domain/plans/application/plan.ts';

export class ReleaseBatches {
  readonly #release: Release;
  /** By service, its number of pods after each batch. */
  readonly #sizes: ReadonlyMap<string, readonly number[]>;

  constructor(plan: ReleasePlan, release: Release) {
    const sizes = plan.services
      .map(
        (one, at) =>
          [one.service, batchSizesOf(plan, one, release.live.deployments[at] as DeploymentChange)] as const,
      )
      .filter(([, { length }]) => length > 1);
    this.#release = release;
    this.#sizes = new Map(sizes);
  }

  /** The sizes of the trials after one more batch on the way to `wanted`. */
  nextTrialSizes(current: TrialSizes, wanted: TrialSizes): TrialSizes {
    const next = (service: string): number =>
      this.#sizes.get(service)?.find((size) => size > (current[service] ?? 0)) ?? Infinity;
    return Object.fromEntries(
      Object.entries(wanted).map(([service, size]) => [service, Math.min(size, next(service))]),
    );
  }

  /** The release in which each Deployment that is installed or scaled up has only its first batch. */
  firstRelease(): Release {
    return this.#releaseAt(0);
  }

  /** For each further batch of those Deployments, a release that does nothing but scale them. */
  laterReleases(): Release[] {
    const batches = Math.max(1, ...this.#release.live.deployments.map((one) => this.#replicasOf(one).length));
    return Array.from({ length: batches - 1 }, (_, at) => {
      const { live, ...release } = this.#releaseAt(at + 1);
      const deployments = live.deployments.map((one): DeploymentChange => ({
        ...one,
        method: at + 1 < this.#replicasOf(one).length ? 'apply' : 'none',
      }));
      return { ...release, live: { ...live, deployments, changes: [], isUnfinished: false } };
    });
  }

  #replicasOf({ service, method }: DeploymentChange): readonly number[] {
    return method === 'trial' ? [] : (this.#sizes.get(service) ?? []);
  }

  #releaseAt(batch: number): Release {
    const { live, deployments } = this.#release;
    const counts = live.deployments.map((one) => this.#replicasOf(one)[batch]);
    return {
      ...this.#release,
      // `inheritedCount` also raises a count that is otherwise left to an autoscaler.
      deployments: deployments.map((one, at) =>
        counts[at] === undefined
          ? one
          : { ...one, replicas: one.replicas && counts[at], inheritedCount: counts[at] },
      ),
      live: {
        ...live,
        deployments: live.deployments.map((one, at) => ({ ...one, count: counts[at] ?? one.count })),
      },
    };
  }
}
