/** The two looks of a watch, at EC2 and from a border. Each is one activity that returns when something has changed. */
import {
  ActivityCancellationType,
  CancellationScope,
  condition,
  isCancellation,
  patched,
  sleep,
  TemporalFailure,
} from '@temporalio/workflow';
import { HOUR, MINUTE } from '../../domain/durations.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { firstProblem, gistOf, MS_A_MACHINE, type ClusterHealth } from '../../domain/zone/state/health.ts';
import { approvalOf, type StandingApproval } from '../../domain/zone/operations/watch.ts';
import { knownOf, type MachinesSeen } from '../../domain/zone/state/witnesses.ts';
import { scheduleLook } from '../runtime/activities.ts';
import type { WatchState } from './watch-state.ts';

/** Until the next look, after so many that have failed in a row: one that fails blinds nobody for minutes. */
export const troubleMs = (failures: number): number => Math.min(5 * MINUTE, 10_000 * 2 ** (failures - 1));
/** After which each says what it sees, though nothing has changed. That from a border does not beat: so long its death is unseen. */
const LOOK_MS = { machines: HOUR, cluster: 5 * MINUTE };

type Place = Pick<WatchState, 'zone' | 'bucket'> & StandingApproval;

/** Credentials that have expired, a policy that is wrong for a while: the zone is watched on. */
export function reasonOrThrow(error: unknown): string {
  if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
  return reasonOf(error);
}

export const lookAtMachines = (place: Place, known: readonly string[], limitMs: number) =>
  scheduleLook(
    'machines.watch',
    { bucket: place.bucket, zone: place.zone, known, limitMs, approval: approvalOf(place) },
    {
      startToCloseTimeout: limitMs + 10 * MINUTE,
      heartbeatTimeout: '3 minutes',
      cancellationType: ActivityCancellationType.TRY_CANCEL,
      retry: { initialInterval: '5 seconds', backoffCoefficient: 2, maximumInterval: '5 minutes' },
      summary: known.length === 0 ? 'all machines are on' : `${known.length} machines are off or ill`,
    },
  );

const lookFromBorder = (
  { zone }: Place,
  { directors = [], machines }: MachinesSeen,
  known: string | undefined,
) =>
  scheduleLook(
    'cluster.watch',
    { directors, known, limitMs: LOOK_MS.cluster },
    {
      scheduleToStartTimeout: MINUTE,
      startToCloseTimeout: (known === undefined ? 0 : LOOK_MS.cluster) + MINUTE / 3 + machines * MS_A_MACHINE,
      cancellationType: ActivityCancellationType.ABANDON,
      retry: { maximumAttempts: 5 },
      summary: 'looking at the health of the zone',
    },
    zone,
  );

/** What is seen of a zone; a text is why nothing is. */
export class Sight {
  machines: MachinesSeen | string | undefined;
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

  /** What a border has said, where one has. */
  get health(): ClusterHealth | undefined {
    return typeof this.cluster === 'object' ? this.cluster : undefined;
  }

  /** The first that is wrong. */
  get unhealthy(): string | undefined {
    const { cluster } = this;
    return typeof cluster === 'string'
      ? `nobody in the zone answers: ${cluster}`
      : cluster && firstProblem(cluster);
  }

  /** Returns when either look has, or after `ms`. */
  async next(ms: number | undefined): Promise<void> {
    await (ms === undefined ? condition(() => this.#isNew) : condition(() => this.#isNew, ms));
    this.#isNew = false;
  }

  /** Lets `next` return. */
  wake(): void {
    this.#isNew = true;
  }

  close(): void {
    this.#scope.cancel();
  }

  async #watchMachines(): Promise<void> {
    for (let failures = 0; ;) {
      const before = typeof this.machines === 'object' ? this.machines : undefined;
      const seen = await this.#lookAtEc2(before);
      [this.machines, this.#isNew] = [seen, true];
      failures = typeof seen === 'string' ? failures + 1 : 0;
      if (typeof seen === 'string')
        await sleep(troubleMs(failures), { summary: 'machines cannot be looked at' });
      else if (!seen.active) return;
      else if (JSON.stringify(seen) !== JSON.stringify(before)) {
        // The border that looked may be the machine that has gone.
        this.#fromBorder?.cancel();
        this.#fromBorder = new CancellationScope();
        this.#fromBorder.run(() => this.#watchCluster(seen)).catch(unlessCancelled);
      }
    }
  }

  /** @param before without it, what is seen now is answered */
  async #lookAtEc2(before: MachinesSeen | undefined): Promise<MachinesSeen | string> {
    const look = () =>
      lookAtMachines(this.#place, before ? knownOf(before) : [], before ? LOOK_MS.machines : 0);
    this.#atEc2 = new CancellationScope();
    try {
      return await this.#atEc2.run(look);
    } catch (error) {
      const isWanted = isCancellation(error) && !this.#scope.consideredCancelled;
      return isWanted ? this.#lookAtEc2(undefined) : reasonOrThrow(error);
    }
  }

  /** A look at EC2 whose process has died is missed after minutes: once a border misses somebody, another one begins. */
  #noteSilent({ silent }: ClusterHealth): void {
    const before = this.#silent;
    this.#silent = Object.values(silent).flat();
    if (this.#silent.some((id) => !before.includes(id)) && patched('silence-asks-ec2')) this.#atEc2?.cancel();
  }

  async #watchCluster(seen: MachinesSeen): Promise<void> {
    for (let known: string | undefined, failures = 0; ;) {
      const health: ClusterHealth | string = await lookFromBorder(this.#place, seen, known).catch(
        reasonOrThrow,
      );
      [this.cluster, this.#isNew] = [health, true];
      if (typeof health === 'object') this.#noteSilent(health);
      known = typeof health === 'string' ? undefined : gistOf(health);
      failures = known === undefined ? failures + 1 : 0;
      if (known === undefined) await sleep(troubleMs(failures), { summary: 'nobody in the zone answers' });
    }
  }
}

function unlessCancelled(error: unknown): void {
  if (!isCancellation(error)) throw error;
}
