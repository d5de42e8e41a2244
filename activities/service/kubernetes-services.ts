/**
 * Avoids dropping requests that reach pods through Kubernetes Services. Endpoints follow a pod's `Ready` condition, which
 * lags behind its registration, and kube-proxy does not report when it has caught up.
 */
import { NotYet } from '../../domain/errors.ts';
import type { PodStatusView } from '../../domain/failures/pod.ts';
import { instanceNumbers } from '../../domain/services/state/instances.ts';
import { activityAgeMs, temporalNow } from '../runtime/clock.ts';
import { listInstancePods, type ApiServerConnection, type InstancePod } from './instance-pods.ts';
import type { ServiceInstanceRange } from './instances.ts';
import { isSurgePodNumber } from '../../domain/discovery/traffic.ts';

const DELAY_MS = 250;
/** The time that kube-proxy and ingress controllers get to drop an endpoint. */
const PROPAGATION_MS = 5_000;
/** A pod that is still ready after this long has lost its kubelet or its node's agent. */
const GIVE_UP_MS = 60_000;

const readiness = (status: PodStatusView) => status.conditions?.find(({ type }) => type === 'Ready');
export const serves = ({ isUp, isLeaving, isWithdrawn }: InstancePod): boolean =>
  isUp && !isLeaving && !isWithdrawn;
export const isEndpoint = (pod: InstancePod): boolean =>
  serves(pod) && readiness(pod.status)?.status === 'True';

const requireEndpoints =
  (among: boolean) =>
  async (connection: ApiServerConnection, instances: ServiceInstanceRange, wanted: number): Promise<void> => {
    const pods = await listInstancePods(connection, instances.service);
    const numbers = instanceNumbers(instances);
    const { length } = pods.filter(
      (pod) => isEndpoint(pod) && !isSurgePodNumber(pod.number) && numbers.includes(pod.number) === among,
    );
    if (length < wanted)
      throw new NotYet(
        `waiting until ${wanted - length} more pods of "${instances.service}" are ready`,
        DELAY_MS,
      );
  };

/** @throws {NotYet} until the given number of these instances are ready */
export const requireInServices = requireEndpoints(true);
/** @throws {NotYet} until the given number of pods besides these instances are ready */
export const requireOthersInServices = requireEndpoints(false);

/** Whether a deregistered pod may still get new connections through a Service. */
export function mayStillBeServiceEndpoint(status: PodStatusView): boolean {
  const ready = readiness(status);
  if (ready === undefined) return false;
  if (ready.status === 'True') return activityAgeMs() < GIVE_UP_MS;
  return Math.abs(temporalNow() - new Date(ready.lastTransitionTime ?? 0).getTime()) < PROPAGATION_MS;
}

/** @throws {NotYet} while one of these deregistered pods may still get new connections */
export function requireOutOfServices(pods: readonly InstancePod[]): void {
  const late = pods.find(({ status }) => mayStillBeServiceEndpoint(status));
  if (late) throw new NotYet(`waiting for Kubernetes Services to drop ${late.name}`, DELAY_MS);
}
