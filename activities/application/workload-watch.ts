/** The soak of a workload that no router knows, such as a database or a queue worker. */
import type { ChangedWorkload } from '../../domain/applications/release.ts';
import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { temporalNow } from '../runtime/clock.ts';
import { lastHeartbeatDetails, sendHeartbeat } from '../runtime/heartbeat.ts';
import type { InstancePod } from '../service/instance-pods.ts';
import { isEvicted, judgePod, lastExitsOf, type SeenPods } from '../service/pod-health.ts';
import { retryAtOnce, type WatchResult } from '../service/soak.ts';
import { pollCheck } from '../service/watch-changes.ts';
import { ApplicationCluster, type ApplicationAccess } from './cluster.ts';
import { isOutdated, listPodsOf } from './workloads.ts';

const DELAY_MS = 500;

export interface WorkloadWatch {
  readonly application: string;
  readonly workload: ChangedWorkload;
  /** Without this, the watch lasts until it is cancelled. */
  readonly seconds?: number;
}

/** Passed from one attempt to the next in the heartbeat details. */
interface Progress {
  since: number;
  readonly seen: SeenPods;
}

/** Some queue workers exit with 0 after a number of jobs, in order to be restarted. */
const hasEndedWell = (pod: InstancePod): boolean =>
  lastExitsOf(pod).length > 0 && lastExitsOf(pod).every(({ exitCode }) => exitCode === 0);

export function watchWorkload(
  access: ApplicationAccess,
  { application, workload, seconds = Infinity }: WorkloadWatch,
): Promise<WatchResult> {
  const cluster = new ApplicationCluster(access, application);
  const { label } = workload;
  const progress = (lastHeartbeatDetails() as Progress | undefined) ?? { since: temporalNow(), seen: {} };
  return pollCheck(access, async () => {
    const live = await cluster.read(workload);
    if (live === undefined)
      throw new ZonewrightError('GateFailed', `${label} was deleted during the release`);
    const pods = (await listPodsOf(cluster, live)).filter(
      (pod) => !isOutdated(live, pod) && !hasEndedWell(pod),
    );
    const staying = pods.filter((pod) => !isEvicted(pod));
    for (const pod of staying) {
      const verdict = await judgePod(cluster.clients.core, progress.seen, pod, lastExitsOf(pod).length > 0);
      if (typeof verdict === 'object')
        throw new ZonewrightError(
          'GateFailed',
          `Pod ${pod.name} of ${label} did not stay healthy: ${verdict.failure}`,
        );
      if (verdict === 'node lost') progress.since = temporalNow();
    }
    if (staying.length > 0 && !staying.some(({ isUp }) => isUp)) progress.since = temporalNow();
    sendHeartbeat(progress);
    if (temporalNow() < progress.since + seconds * 1_000) throw new NotYet(`watching ${label}`, DELAY_MS);
    return Object.keys(progress.seen).length === 0 ? { hadNoPod: true as const } : {};
  }).catch(retryAtOnce);
}
