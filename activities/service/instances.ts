import { NotYet, ZonewrightError } from '../../domain/errors.ts';
import { instanceNumbers } from '../../domain/services/state/instances.ts';
import type { Generation } from '../../domain/services/state/record.ts';
import type { HealthCheck } from '../../domain/services/kubernetes/shape.ts';
import { listEvents, whyPodIsDown } from '../cloud/kubernetes/pods.ts';
import { probeServiceInstance } from './probe-instance.ts';
import { namespaceOf, type InstancePod } from './instance-pods.ts';
import type { KubernetesClients } from './stateful-sets.ts';
import { whyPodIsNotReady } from '../../domain/failures/pod.ts';
import { activityAgeMs } from '../runtime/clock.ts';
import { statefulSetName } from '../../domain/services/kubernetes/objects.ts';

const DELAY_MS = 1_000;
/** A container that has restarted this often is not expected to recover. */
export const MAX_RESTARTS = 3;
/** How long image pull errors are tolerated, because a registry may be briefly unavailable. */
export const IMAGE_PULL_GRACE_MS = 20_000;

export interface ServiceInstanceRange extends Pick<Generation, 'generation' | 'first' | 'count'> {
  readonly service: string;
}

/**
 * Checks that instances are running, pass their probes, and respond to a direct health check at their pod IP.
 *
 * @param generationPods all pods of the instances' generation
 * @param withEvents adds a failing pod's events to the wait reason. This is expensive, because the API server scans
 *   all events in the namespace.
 * @param without the numbers of instances that need not be healthy
 * @throws {NotYet} while an instance is not healthy yet
 * @throws {ZonewrightError} `GateFailed` if an instance is crash-looping or its image cannot be pulled
 */
export async function requireHealthyServiceInstances(
  cluster: KubernetesClients,
  instances: ServiceInstanceRange,
  generationPods: readonly InstancePod[],
  health: HealthCheck,
  withEvents: boolean,
  without: readonly number[] = [],
): Promise<void> {
  const wanted = new Set(instanceNumbers(instances).filter((number) => !without.includes(number)));
  const pods = await requireRunning(cluster, instances, wanted, generationPods, withEvents);
  const answers = await Promise.all(pods.map((pod) => probeServiceInstance(pod.ip, health, cluster.signal)));
  const bad = answers.flatMap((answer, at) =>
    answer === undefined ? [] : [`${instances.service}@${pods[at]?.number}: ${answer}`],
  );
  if (bad.length > 0)
    throw new NotYet(`waiting for instances to be healthy: ${bad.slice(0, 5).join('; ')}`, DELAY_MS);
}

async function requireRunning(
  cluster: KubernetesClients,
  { service, generation }: ServiceInstanceRange,
  wanted: ReadonlySet<number>,
  pods: readonly InstancePod[],
  withEvents: boolean,
): Promise<readonly InstancePod[]> {
  const here = pods.filter(({ number, isLeaving }) => wanted.has(number) && !isLeaving);
  await failIfUnrecoverable(cluster, service, here);
  const missing = wanted.size - here.filter(({ isUp }) => isUp).length;
  if (missing === 0) return here;
  const [first] = here.filter(({ isUp }) => !isUp);
  const why =
    first && (withEvents ? await whyPodIsDown(cluster.core, first) : whyPodIsNotReady(first.status, []));
  const refusal = !first && withEvents ? await whyPodsAreRefused(cluster, service, generation) : undefined;
  const because = first ? `${service}@${first.number}: ${why}` : (refusal ?? 'not created yet');
  throw new NotYet(`waiting for ${missing} of ${wanted.size} instances to run: ${because}`, DELAY_MS);
}

/** Only a StatefulSet's events say that a quota or a policy refuses its pods. */
async function whyPodsAreRefused(
  cluster: KubernetesClients,
  service: string,
  generation: number,
): Promise<string | undefined> {
  const selector = `involvedObject.name=${statefulSetName(service, generation)},reason=FailedCreate`;
  return (await listEvents(cluster.core, await namespaceOf(cluster, service), selector)).at(-1)?.message;
}

async function failIfUnrecoverable(
  cluster: KubernetesClients,
  service: string,
  pods: readonly InstancePod[],
): Promise<void> {
  const isLate = activityAgeMs() > IMAGE_PULL_GRACE_MS;
  const unpullable = isLate ? pods.find(({ lacksImage }) => lacksImage) : undefined;
  const crashing = pods.find(({ restarts, isUp }) => restarts >= MAX_RESTARTS && !isUp);
  const unrecoverable = unpullable ?? crashing;
  if (unrecoverable === undefined) return;
  const { number, node } = unrecoverable;
  const because = await whyPodIsDown(cluster.core, unrecoverable);
  throw new ZonewrightError('GateFailed', `${service}@${number} cannot run: ${because}`, {
    details: { instance: number, node },
  });
}
