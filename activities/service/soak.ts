/** Watches a release: the health of its instances, and the requests that they fail. */
import { ApplicationFailure, Context } from '@temporalio/activity';
import { SERVING_READINESS_GATE, type RequestCount, type RollCounts } from '../../domain/discovery/values.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import {
  errorRateProblem,
  sideBySide,
  sumRequestCounts,
  sumRollCounts,
  withRestartedPods,
} from '../../domain/services/health/error-rates.ts';
import { instanceFailureText } from '../../domain/services/health/instance-changes.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { formatServiceInstanceRange, instanceNumbers } from '../../domain/services/state/instances.ts';
import { formatTime } from '../../domain/text/time.ts';
import { temporalNow } from '../runtime/clock.ts';
import { asActivity } from '../runtime/failures.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import type { ServicesAccess } from './access.ts';
import type { InstancePod } from './instance-pods.ts';
import type { ServiceInstanceRange } from './instances.ts';
import { probeServiceInstance } from './probe-instance.ts';
import { failedChecks, failedCheckText, type FailedCheck } from './reachability.ts';
import { readServiceRouting, type ServiceRouting } from './routing.ts';
import { connectKubernetesClients, type KubernetesClients } from './stateful-sets.ts';
import { measureTraffic, type TrafficDetails } from './traffic-readings.ts';
import { retryCheckOnPodChanges } from './watch-changes.ts';
import { conditionOf, idOf, isEvicted, judgePod, type SeenPods } from './pod-health.ts';

/** The base delay between checks. Each instance adds a millisecond, because a check reads every registration. */
const DELAY_MS = 250;
const PROBE_EVERY_MS = 1_000;
/** Fewer consecutive failed health checks are ignored, even if the service's `health.failures` is lower. */
const MIN_FAILED_PROBES = 3;
/** Longer than a router needs to check an instance again and report it, as after a short fault of the network. */
const LOST_BY_ROUTER_MS = 5_000;

/** A longer break between two checks does not count as a time of health: the border or the API server may have been down. */
const UNWATCHED_MS = 45_000;

/** The range holds the instances that have been healthy. It can be empty. */
export interface ReleaseWatch extends ServiceInstanceRange {
  readonly zone: string;
  /** Set for a version of a Deployment, whose pods come and go. `first` is then the start of its block of numbers. */
  readonly templateHash?: string | undefined;
  /** Set if another writer has moved the new version to another ReplicaSet. */
  readonly isRestarted?: true;
  readonly health: HealthCheck;
  /** The request counts to judge, and `strategy.error_threshold`. */
  readonly errors?: {
    readonly countAs: string;
    readonly threshold: number;
    /** Set if another workload's outage can fail the requests. Only old instances that serve at the same time can then clear it. */
    readonly needsOldTraffic?: true;
  };
  /** How long the instances must be healthy without a break. Without this, the watch lasts until it is cancelled. */
  readonly seconds?: number;
}

export interface WatchResult {
  /** How many requests to the new version the error guard has judged. */
  readonly requests?: number;
  readonly failed?: number;
  /** Set if the watch has ended early, because the new pods are too few for their share of the traffic. */
  readonly lacksCapacity?: true;
  /** Set if a workload has started no pod of its new version, as with `OnDelete`. */
  readonly hadNoPod?: true;
}

type CapacityCheck = (percent: number | undefined, healthyPods: number) => Promise<boolean>;

/** Passed from one attempt to the next in the heartbeat details. */
interface Progress extends TrafficDetails {
  /** When the current period of health began. */
  since: number;
  /** Why the period of health was restarted. */
  disturbance?: string;
  readonly seen: SeenPods;
  probedAt: number;
  /** By `idOf`: the health checks that have failed in a row. */
  failing: Record<string, { readonly times: number; readonly because: string }>;
  /** Since when a router has lost an instance whose node is alive. */
  lostSince?: number | undefined;
  /** The routers' counts when the watch began. */
  firstCounts?: readonly RollCounts[];
  /** The old instances' requests when the watch began. */
  oldAtStart?: RequestCount;
}

export const soakQueries = (access: ServicesAccess) => ({
  'service.watch': asActivity('watch instances', (watch: ReleaseWatch): Promise<WatchResult | void> =>
    watchRelease(access, watch),
  ),
});

/** Fails at the first fault of the release. After any other fault, the period of health starts again. */
export function watchRelease(
  access: ServicesAccess,
  watch: ReleaseWatch,
  lacksCapacity?: CapacityCheck,
): Promise<WatchResult> {
  const soak = new Soak(access, watch);
  // Generation 0 has no pods, so the watch receives no events while hundreds of pods start.
  const { service, count, generation, templateHash } = watch;
  const selection = count === 0 ? { service, generation: 0 } : { service, generation, templateHash };
  return retryCheckOnPodChanges(access, selection, (pods) => soak.check(pods, lacksCapacity)).catch(
    retryAtOnce,
  );
}

/** Other waits pause for longer as they age, but a bad release must be noticed as quickly after an hour. */
export function retryAtOnce(error: unknown): never {
  if (!(error instanceof NotYet)) throw error;
  const { type, message } = error;
  throw ApplicationFailure.create({ type, message, nextRetryDelay: 1, category: 'BENIGN' });
}

/** An HTTP response shows that the instance is reachable, so the network is not the cause of the failed health check. */
const isHttpResponse = (because: string): boolean => because.includes(' returned HTTP ');

class Soak {
  readonly #access: ServicesAccess;
  readonly #cluster: KubernetesClients;
  readonly #watch: ReleaseWatch;
  readonly #progress: Progress;

  constructor(access: ServicesAccess, watch: ReleaseWatch) {
    this.#access = access;
    this.#cluster = connectKubernetesClients(access.kubernetes, Context.current().cancellationSignal);
    this.#watch = watch;
    const saved = lastHeartbeatDetails() as Progress | undefined;
    this.#progress = saved ?? { since: temporalNow(), seen: {}, probedAt: 0, failing: {} };
  }

  /** @throws {NotYet} until the period has passed */
  async check(all: readonly InstancePod[], lacksCapacity?: CapacityCheck): Promise<WatchResult> {
    const watch = this.#watch;
    const progress = this.#progress;
    const { service, first, count, seconds = Infinity } = watch;
    const isWatched = ({ number }: InstancePod): boolean =>
      watch.templateHash !== undefined || (number >= first && number < first + count);
    const pods = all.filter((pod) => isWatched(pod) && !isEvicted(pod));
    if (progress.probedAt > 0 && temporalNow() - progress.probedAt > UNWATCHED_MS)
      this.#startAgain('no border could watch it for a while');
    const isFirstCheck = Object.keys(progress.seen).length === 0;
    for (const pod of pods) await this.#judge(pod, isFirstCheck);
    const routing = await readServiceRouting(this.#access.discovery, service);
    progress.traffic = measureTraffic(routing, progress.traffic);
    this.#requireFewErrors(routing, false);
    const up = pods.filter(({ isUp }) => isUp);
    if (await lacksCapacity?.(routing.traffic?.percent, up.length)) return { lacksCapacity: true };
    await this.#probe(up);
    const unreached = failedChecks(
      routing,
      up.map(({ number }) => number),
    );
    this.#requireNoneLost(pods, unreached);
    const disturbance = this.#disturbance(pods, routing, unreached);
    if (disturbance !== undefined) this.#startAgain(disturbance);
    sendHeartbeat(progress);
    const until = progress.since + seconds * 1_000;
    const isInDoubt =
      unreached.length > 0 ||
      Object.values(progress.failing).some(({ times, because }) => times > 1 || !isHttpResponse(because));
    if (disturbance === undefined && !isInDoubt && temporalNow() >= until)
      return this.#requireFewErrors(routing, seconds > 0 || watch.templateHash !== undefined);
    const what = count === 0 ? `the requests of ${service}` : formatServiceInstanceRange(service, watch);
    const end = Number.isFinite(until) ? ` until ${formatTime(new Date(until).toISOString())}` : '';
    const again = progress.disturbance ? `; started again because ${progress.disturbance}` : '';
    throw new NotYet(`watching ${what}${end}${again}`, DELAY_MS + routing.hosts.size);
  }

  async #judge(pod: InstancePod, isFirstCheck: boolean): Promise<void> {
    // A pod gets its readiness gate when it first serves, so a pod without the gate is a replacement that is starting.
    const hasServed = conditionOf(pod, SERVING_READINESS_GATE) !== undefined;
    const verdict = await judgePod(this.#cluster.core, this.#progress.seen, pod, hasServed);
    if (typeof verdict === 'object') throw this.#failure(pod, verdict.failure);
    if (verdict === 'node lost') this.#startAgain(`node ${pod.node} was lost`);
    if (verdict === 'new' && !isFirstCheck && !this.#watch.templateHash)
      this.#startAgain(`${this.#watch.service}@${pod.number} was replaced`);
  }

  /** Checks the instances directly, because Kubernetes needs most of a minute to notice a dead node. */
  async #probe(pods: readonly InstancePod[]): Promise<void> {
    const { health, service } = this.#watch;
    const progress = this.#progress;
    if (temporalNow() - progress.probedAt < PROBE_EVERY_MS) return;
    const answers = await Promise.all(
      pods.map(({ ip }) => probeServiceInstance(ip, health, this.#cluster.signal)),
    );
    const before = progress.failing;
    [progress.failing, progress.probedAt] = [{}, temporalNow()];
    for (const [at, pod] of pods.entries()) {
      const because = answers[at];
      const times = (before[idOf(pod)]?.times ?? 0) + 1;
      if (because === undefined) continue;
      progress.failing[idOf(pod)] = { times, because };
      if (times < Math.max(MIN_FAILED_PROBES, health.failures)) continue;
      if (isHttpResponse(because)) throw this.#failure(pod, `${because}, ${times} times in a row`);
      this.#startAgain(`${service}@${pod.number} could not be reached: ${because}`);
    }
  }

  /** Fails if a router keeps failing on an instance that it had reached, unless a dead node could explain that. */
  #requireNoneLost(pods: readonly InstancePod[], unreached: readonly FailedCheck[]): void {
    const { zone, service } = this.#watch;
    const progress = this.#progress;
    const answering = new Set(pods.filter((pod) => !progress.failing[idOf(pod)]).map(({ number }) => number));
    // The pods of a node that shuts down refuse connections too, but then other instances usually still answer.
    const lost = unreached.find(
      ({ wasReached, isRefused, number }) =>
        wasReached && (answering.has(number) || (isRefused && answering.size === 0)),
    );
    progress.lostSince = lost && (progress.lostSince ?? temporalNow());
    if (lost && temporalNow() - (progress.lostSince ?? 0) >= LOST_BY_ROUTER_MS)
      throw new ZonewrightError(
        'GateFailed',
        `${service}: ${failedCheckText(service, lost)}. Logs: "zonewright service logs ${zone} ${service} --instance ${lost.number}"`,
      );
  }

  #disturbance(
    pods: readonly InstancePod[],
    { hosts, frozenSince, routers, nodeRouters, definition }: ServiceRouting,
    unreached: readonly FailedCheck[],
  ): string | undefined {
    const { service, errors, templateHash, count } = this.#watch;
    const up = new Set(pods.filter(({ isUp }) => isUp).map(({ number }) => number));
    if (templateHash !== undefined && count > 0 && up.size === 0) return `${service} had no healthy pod`;
    const absent = (templateHash === undefined ? instanceNumbers(this.#watch) : [...up]).find(
      (number) => !up.has(number) || !hosts.has(number),
    );
    if (absent !== undefined)
      return `${service}@${absent} was ${up.has(absent) ? 'not registered' : 'evicted or lost its node'}`;
    if (frozenSince !== undefined) return 'the service lost all its registrations in service discovery';
    const failed = unreached.find(({ failure }) => failure !== undefined);
    if (failed) return failedCheckText(service, failed);
    // Only the borders' routers serve Ingresses.
    const counting = [...routers].filter(([id]) => definition?.scheme !== 'tcp' || !nodeRouters?.has(id));
    const silent = errors && counting.find(([, report]) => report?.counts?.[errors.countAs] === undefined);
    return silent && `the HAProxy router of ${silent[0]} reported no request counts`;
  }

  #requireFewErrors({ routers, service }: ServiceRouting, isAtEnd: boolean): WatchResult {
    const { errors, zone, isRestarted } = this.#watch;
    if (errors === undefined) return {};
    const all = [...routers.values()].flatMap((report) => report?.counts?.[errors.countAs] ?? []);
    if (all.length > 0) this.#progress.oldAtStart ??= sumRollCounts(all).old;
    const { oldAtStart } = this.#progress;
    const whole = isRestarted && oldAtStart ? withRestartedPods(oldAtStart, all) : all;
    const counts = errors.needsOldTraffic ? sideBySide((this.#progress.firstCounts ??= all), all) : whole;
    const problem = errorRateProblem(counts, errors.threshold, isAtEnd);
    if (problem !== undefined)
      throw new ZonewrightError(
        'GateFailed',
        `${service}: ${problem}. Logs: "zonewright service logs ${zone} ${service}"`,
      );
    return sumRequestCounts(counts.map(({ next }) => next));
  }

  #startAgain(disturbance: string): void {
    Object.assign(this.#progress, { since: temporalNow(), disturbance });
  }

  #failure({ number: instance, restarts, node }: InstancePod, because: string): ZonewrightError {
    const message = instanceFailureText(this.#watch, { instance, restarts }, because);
    return new ZonewrightError('GateFailed', message, { details: { instance, node } });
  }
}
