/** Watches a release: the health of its instances, and the requests that they fail. */
import { ApplicationFailure, Context } from '@temporalio/activity';
import { SERVING_READINESS_GATE } from '../../domain/discovery/values.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { lastExitText } from '../../domain/failures/pod.ts';
import { errorRateProblem } from '../../domain/services/health/error-rates.ts';
import { instanceFailureText } from '../../domain/services/health/instance-changes.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { formatServiceInstanceRange, instanceNumbers } from '../../domain/services/state/instances.ts';
import { formatTime } from '../../domain/text/time.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { whyPodIsDown, statusWithLastOutput } from '../cloud/kubernetes/pods.ts';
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

/** The base delay between checks. Each instance adds a millisecond, because a check reads every registration. */
const DELAY_MS = 250;
const PROBE_EVERY_MS = 1_000;
/** For this long after a node is ready again, failures of its pods are attributed to the node. */
const NODE_SETTLES_MS = 30_000;
/** Fewer consecutive failed health checks are ignored, even if the service's `health.failures` is lower. */
const MIN_FAILED_PROBES = 3;
/** Longer than a router needs to check an instance again and report it, as after a short fault of the network. */
const LOST_BY_ROUTER_MS = 5_000;

/** The range holds the instances that have been healthy. It can be empty. */
export interface ReleaseWatch extends ServiceInstanceRange {
  readonly zone: string;
  /** Set for a version of a Deployment, whose pods come and go. `first` is then the start of its block of numbers. */
  readonly templateHash?: string | undefined;
  readonly health: HealthCheck;
  /** The request counts to judge, and `strategy.error_threshold`. */
  readonly errors?: { readonly countAs: string; readonly threshold: number };
  /** How long the instances must be healthy without a break. Without this, the watch lasts until it is cancelled. */
  readonly seconds?: number;
}

/** What is remembered about a pod that was seen healthy. */
type PodObservation = readonly [restarts: number, readySince: string];

/** Passed from one attempt to the next in the heartbeat details. */
interface Progress extends TrafficDetails {
  /** When the current period of health began. */
  since: number;
  /** Why the period of health was restarted. */
  disturbance?: string;
  /** By `idOf`. Null while a pod recovers from a fault of its node. */
  readonly seen: Record<string, PodObservation | null>;
  probedAt: number;
  /** By `idOf`: the health checks that have failed in a row. */
  failing: Record<string, { readonly times: number; readonly because: string }>;
  /** Since when a router has lost an instance whose node is alive. */
  lostSince?: number | undefined;
}

export const soakQueries = (access: ServicesAccess) => ({
  /** Fails at the first fault of the release. After any other fault, the period of health starts again. */
  'service.watch': asActivity('watch instances', (watch: ReleaseWatch): Promise<void> => {
    const soak = new Soak(access, watch);
    // Generation 0 has no pods, so the watch receives no events while hundreds of pods start.
    const { service, count, generation, templateHash } = watch;
    const selection = count === 0 ? { service, generation: 0 } : { service, generation, templateHash };
    return retryCheckOnPodChanges(access, selection, (pods) => soak.check(pods)).catch((error: unknown) => {
      if (!(error instanceof NotYet)) throw error;
      // Other waits pause for longer as they age, but a bad release must be noticed as quickly after an hour.
      throw ApplicationFailure.create({
        type: error.type,
        message: error.message,
        nextRetryDelay: 1,
        category: 'BENIGN',
      });
    });
  }),
});

const idOf = ({ uid }: InstancePod): string => uid.slice(0, 8);
const conditionOf = ({ status }: InstancePod, type: string) =>
  status.conditions?.find((one) => one.type === type);
const observationOf = (pod: InstancePod): PodObservation => [
  pod.status.containerStatuses?.reduce((sum, one) => sum + one.restartCount, 0) ?? 0,
  String(conditionOf(pod, 'ContainersReady')?.lastTransitionTime),
];
const isEvicted = (pod: InstancePod): boolean =>
  pod.isLeaving || pod.status.reason !== undefined || conditionOf(pod, 'DisruptionTarget')?.status === 'True';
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
  async check(all: readonly InstancePod[]): Promise<void> {
    const [watch, progress] = [this.#watch, this.#progress];
    const { service, first, count, seconds = Infinity } = watch;
    const isWatched = ({ number }: InstancePod): boolean =>
      watch.templateHash !== undefined || (number >= first && number < first + count);
    const pods = all.filter((pod) => isWatched(pod) && !isEvicted(pod));
    const isFirstCheck = Object.keys(progress.seen).length === 0;
    for (const pod of pods) await this.#judge(pod, isFirstCheck);
    const routing = await readServiceRouting(this.#access.discovery, service);
    progress.traffic = measureTraffic(routing, progress.traffic);
    this.#requireFewErrors(routing, false);
    await this.#probe(pods.filter(({ isUp }) => isUp));
    const unreached = failedChecks(
      routing,
      pods.filter(({ isUp }) => isUp).map(({ number }) => number),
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
      return this.#requireFewErrors(routing, seconds > 0);
    const what = count === 0 ? `the requests of ${service}` : formatServiceInstanceRange(service, watch);
    const end = Number.isFinite(until) ? ` until ${formatTime(new Date(until).toISOString())}` : '';
    const again = progress.disturbance ? `; started again because ${progress.disturbance}` : '';
    throw new NotYet(`watching ${what}${end}${again}`, DELAY_MS + routing.hosts.size);
  }

  async #judge(pod: InstancePod, isFirstCheck: boolean): Promise<void> {
    const { seen } = this.#progress;
    const [last, now] = [seen[idOf(pod)], observationOf(pod)];
    // A pod gets its readiness gate when it first serves, so a pod without the gate is a replacement that is starting.
    const hasServed =
      last === undefined ? conditionOf(pod, SERVING_READINESS_GATE) !== undefined : last !== null;
    if (pod.isUp ? last && last.join() !== now.join() : hasServed) {
      if (!(await this.#hasNodeFailed(pod))) throw this.#failure(pod, await this.#whatHappened(pod, last));
      seen[idOf(pod)] = null;
      this.#startAgain(`node ${pod.node} was lost`);
    } else if (pod.isUp && !last) {
      seen[idOf(pod)] = now;
      if (!isFirstCheck && !this.#watch.templateHash)
        this.#startAgain(`${this.#watch.service}@${pod.number} was replaced`);
    }
  }

  async #whatHappened(pod: InstancePod, last: PodObservation | null | undefined): Promise<string> {
    if (!pod.isUp) return whyPodIsDown(this.#cluster.core, pod);
    if (last?.[0] === observationOf(pod)[0]) return 'it failed its health check for a while';
    return lastExitText(await statusWithLastOutput(this.#cluster.core, pod)) ?? 'it restarted';
  }

  /** Whether the pod's node is gone, is not ready, has just come back or has rebooted. */
  async #hasNodeFailed({ node, status }: InstancePod): Promise<boolean> {
    const ends = status.containerStatuses?.map(
      ({ state, lastState }) => state?.terminated ?? lastState?.terminated,
    );
    // After a reboot, the container runtime does not know how its containers ended.
    if (ends?.some((one) => one?.reason?.endsWith('Unknown'))) return true;
    const found = await undefinedIf404(this.#cluster.core.readNode({ name: node }));
    const ready = found?.status?.conditions?.find(({ type }) => type === 'Ready');
    const recently = Math.max(Context.current().info.scheduledTimestampMs, temporalNow() - NODE_SETTLES_MS);
    return ready?.status !== 'True' || Number(ready.lastTransitionTime) > recently;
  }

  /** Checks the instances directly, because Kubernetes needs most of a minute to notice a dead node. */
  async #probe(pods: readonly InstancePod[]): Promise<void> {
    const [{ health, service }, progress] = [this.#watch, this.#progress];
    if (temporalNow() - progress.probedAt < PROBE_EVERY_MS) return;
    const answers = await Promise.all(
      pods.map(({ ip }) => probeServiceInstance(ip, health, this.#cluster.signal)),
    );
    const before = progress.failing;
    [progress.failing, progress.probedAt] = [{}, temporalNow()];
    for (const [at, pod] of pods.entries()) {
      const [because, times] = [answers[at], (before[idOf(pod)]?.times ?? 0) + 1];
      if (because === undefined) continue;
      progress.failing[idOf(pod)] = { times, because };
      if (times < Math.max(MIN_FAILED_PROBES, health.failures)) continue;
      if (isHttpResponse(because)) throw this.#failure(pod, `${because}, ${times} times in a row`);
      this.#startAgain(`${service}@${pod.number} could not be reached: ${because}`);
    }
  }

  /** Fails if a router keeps failing on an instance that it had reached, unless a dead node could explain that. */
  #requireNoneLost(pods: readonly InstancePod[], unreached: readonly FailedCheck[]): void {
    const [{ zone, service }, progress] = [this.#watch, this.#progress];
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
    { hosts, frozenSince, routers }: ServiceRouting,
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
    const silent =
      errors && [...routers].find(([, report]) => report?.counts?.[errors.countAs] === undefined);
    return silent && `the HAProxy router of ${silent[0]} reported no request counts`;
  }

  #requireFewErrors({ routers, service }: ServiceRouting, isAtEnd: boolean): void {
    const { errors, zone } = this.#watch;
    if (errors === undefined) return;
    const counts = [...routers.values()].flatMap((report) => report?.counts?.[errors.countAs] ?? []);
    const problem = errorRateProblem(counts, errors.threshold, isAtEnd);
    if (problem !== undefined)
      throw new ZonewrightError(
        'GateFailed',
        `${service}: ${problem}. Logs: "zonewright service logs ${zone} ${service}"`,
      );
  }

  #startAgain(disturbance: string): void {
    Object.assign(this.#progress, { since: temporalNow(), disturbance });
  }

  #failure({ number: instance, restarts, node }: InstancePod, because: string): ZonewrightError {
    const message = instanceFailureText(this.#watch, { instance, restarts }, because);
    return new ZonewrightError('GateFailed', message, { details: { instance, node } });
  }
}
