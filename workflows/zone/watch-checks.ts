/** The ZoneWatch workflow's two long polls: machine states from EC2, and cluster health from a border. */
import {
  ActivityCancellationType,
  CancellationScope,
  condition,
  isCancellation,
  sleep,
  TemporalFailure,
} from '@temporalio/workflow';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import {
  firstHealthProblem,
  zoneHealthFingerprint,
  HEALTH_CHECK_MS_PER_MACHINE,
  type ClusterHealth,
} from '../../domain/zone/state/health.ts';
import { pickAutoReplaceApproval, type AutoReplaceApproval } from '../../domain/zone/automation/watch.ts';
import { machineStatesHash, type MachineStates } from '../../domain/zone/state/witnesses.ts';
import { scheduleReadOnlyActivity } from '../runtime/activities.ts';

/** Exponential backoff after failed checks. It starts short, so that one failure does not stop monitoring for minutes. */
export const zoneWatchRetryDelayMs = (failures: number): number =>
  Math.min(5 * MINUTE, 10_000 * 2 ** (failures - 1));
/** Maximum duration of each long poll. The cluster poll sends no heartbeats, so a dead border goes unnoticed this long. */
const POLL_MS = { machines: HOUR, cluster: 5 * MINUTE, clusterInDoubt: MINUTE };

type Place = { readonly zone: string; readonly bucket: string } & AutoReplaceApproval;

/**
 * Returns an activity failure's reason as text, and rethrows cancellations and other errors. This lets the ZoneWatch
 * workflow survive expired credentials or a temporarily wrong IAM policy.
 */
export function activityFailureReason(error: unknown): string {
  if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
  return reasonOf(error);
}

/** Polls EC2 until the machine states differ from `before`. Without it, returns the current states at once. */
export function pollMachineStates(place: Place, before?: MachineStates): Promise<MachineStates> {
  const limitMs = before ? POLL_MS.machines : 0;
  const troubled = (before?.off.length ?? 0) + (before?.impaired?.length ?? 0);
  return scheduleReadOnlyActivity['machines.watch'](
    {
      bucket: place.bucket,
      zone: place.zone,
      limitMs,
      knownHash: before && machineStatesHash(before),
      approval: pickAutoReplaceApproval(place),
    },
    {
      startToCloseTimeout: limitMs + 10 * MINUTE,
      heartbeatTimeout: '3 minutes',
      cancellationType: ActivityCancellationType.TRY_CANCEL,
      retry: { initialInterval: '5 seconds', backoffCoefficient: 2, maximumInterval: '5 minutes' },
      summary: troubled === 0 ? 'all machines are running' : `${troubled} machines are down or unhealthy`,
    },
  );
}

const pollFromBorder = (
  { zone }: Place,
  { directors = [], machines }: MachineStates,
  known: string | undefined,
  isInDoubt: boolean,
): Promise<ClusterHealth> => {
  const limitMs = isInDoubt ? POLL_MS.clusterInDoubt : POLL_MS.cluster;
  const startToCloseTimeout =
    (known === undefined ? 0 : limitMs) + MINUTE / 4 + machines * HEALTH_CHECK_MS_PER_MACHINE;
  return scheduleReadOnlyActivity['cluster.watch'](
    { directors, known, limitMs },
    {
      scheduleToStartTimeout: MINUTE,
      startToCloseTimeout,
      ...(isInDoubt && { scheduleToCloseTimeout: startToCloseTimeout }),
      // If an abandoned activity times out, Temporal's SDK fails every later workflow task.
      cancellationType: ActivityCancellationType.TRY_CANCEL,
      retry: { maximumAttempts: 5 },
      summary: 'checking the health of the zone',
    },
    zone,
  );
};

/**
 * Polls EC2 for machine states and a border for cluster health, and holds the latest result of each. A string in place
 * of a result is the reason why that poll failed.
 */
export class ZoneMonitor {
  machines: MachineStates | string | undefined;
  cluster: ClusterHealth | string | undefined;
  readonly #place: Place;
  readonly #scope = new CancellationScope();
  #fromBorder: CancellationScope | undefined;
  #atEc2: CancellationScope | undefined;
  #silent: readonly string[] = [];
  #isNew = false;

  constructor(place: Place) {
    this.#place = place;
    this.#scope.run(() => this.#watchMachines()).catch(unlessCancelled);
  }

  /** The latest result from a border, if there is one. */
  get health(): ClusterHealth | undefined {
    return typeof this.cluster === 'object' ? this.cluster : undefined;
  }

  /** The zone's first health problem, if any. */
  get unhealthy(): string | undefined {
    const { cluster } = this;
    return typeof cluster === 'string'
      ? `the zone's Temporal worker is not responding: ${cluster}`
      : cluster && firstHealthProblem(cluster);
  }

  /** Returns when either check has a new result, or after `ms`. */
  async next(ms: number | undefined): Promise<void> {
    await (ms === undefined ? condition(() => this.#isNew) : condition(() => this.#isNew, ms));
    this.#isNew = false;
  }

  /** Makes a pending call of `next()` return, even though there is no new result. */
  wake(): void {
    this.#isNew = true;
  }

  close(): void {
    this.#scope.cancel();
  }

  async #watchMachines(): Promise<void> {
    for (let failures = 0; ;) {
      const before = typeof this.machines === 'object' ? this.machines : undefined;
      const seen = await this.#pollEc2(before);
      [this.machines, this.#isNew] = [seen, true];
      failures = typeof seen === 'string' ? failures + 1 : 0;
      if (typeof seen === 'string')
        await sleep(zoneWatchRetryDelayMs(failures), { summary: 'retry delay: cannot check the machines' });
      else if (!seen.active) return;
      else if (JSON.stringify(seen) !== JSON.stringify(before)) {
        // Restart the border's check, because it may have been running on the machine that went down.
        this.#fromBorder?.cancel();
        this.#fromBorder = new CancellationScope();
        this.#fromBorder.run(() => this.#watchCluster(seen)).catch(unlessCancelled);
      }
    }
  }

  async #pollEc2(before: MachineStates | undefined): Promise<MachineStates | string> {
    this.#atEc2 = new CancellationScope();
    try {
      return await this.#atEc2.run(() => pollMachineStates(this.#place, before));
    } catch (error) {
      const isRestart = isCancellation(error) && !this.#scope.consideredCancelled;
      return isRestart ? this.#pollEc2(undefined) : activityFailureReason(error);
    }
  }

  /**
   * Restarts the EC2 poll if a border reports a newly unresponsive machine. The poll might have died with that machine,
   * and its heartbeat timeout would take minutes to notice.
   */
  #noteSilent({ silent }: ClusterHealth): void {
    const before = this.#silent;
    this.#silent = Object.values(silent).flat();
    if (this.#silent.some((id) => !before.includes(id))) this.#atEc2?.cancel();
  }

  async #watchCluster(seen: MachineStates): Promise<void> {
    // A border's answer is all that keeps a machine that fails EC2's checks from being stopped, so it must be recent.
    const isInDoubt = [seen.off, seen.impaired, seen.unproven].some((some) => some?.length);
    for (let known: string | undefined, failures = 0; ;) {
      const health: ClusterHealth | string = await pollFromBorder(this.#place, seen, known, isInDoubt).catch(
        activityFailureReason,
      );
      [this.cluster, this.#isNew] = [health, true];
      if (typeof health === 'object') this.#noteSilent(health);
      known = typeof health === 'string' ? undefined : zoneHealthFingerprint(health);
      failures = known === undefined ? failures + 1 : 0;
      if (known === undefined)
        await sleep(zoneWatchRetryDelayMs(isInDoubt ? Math.min(failures, 3) : failures), {
          summary: "retry delay: the zone's Temporal worker is not responding",
        });
    }
  }
}

function unlessCancelled(error: unknown): void {
  if (!isCancellation(error)) throw error;
}
