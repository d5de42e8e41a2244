import { INSTANCE_NUMBER, SERVICE_NAME } from '../../domain/discovery/keys.ts';
import {
  NUMBER_LABEL,
  SERVE_PORT,
  SERVICE_LABEL,
  SERVING_GATE,
  WITHDRAWN_ANNOTATION,
} from '../../domain/discovery/values.ts';
import type { Pod } from '../host/pods.ts';

/** Whether a pod should receive requests: its containers are ready, and it is not being deleted or deregistered. */
export const isServing = (pod: Pod): boolean =>
  conditionOf(pod, 'ContainersReady') === 'True' &&
  pod.metadata.deletionTimestamp === undefined &&
  pod.metadata.annotations[WITHDRAWN_ANNOTATION] === undefined;

export const conditionOf = ({ status }: Pod, type: string): string | undefined =>
  status.conditions.find((each) => each.type === type)?.status;

/** Name of the StatefulSet that owns a pod. */
const statefulSetOf = ({ metadata: { ownerReferences } }: Pod): string | undefined =>
  ownerReferences.find(({ kind, controller }) => controller && kind === 'StatefulSet')?.name;

export interface PodRegistration {
  readonly service: string;
  readonly number: number;
  /** `ip:port` */
  readonly address: string;
}

/** Returns the registration for a serving pod, or a message that explains why it cannot be registered. */
export function podRegistrationOf(pod: Pod): PodRegistration | string {
  const { labels, name } = pod.metadata;
  const service = labels[SERVICE_LABEL] ?? '';
  const number = labels[NUMBER_LABEL] ?? '';
  const port = pod.spec.containers.flatMap(({ ports }) => ports).find(({ name }) => name === SERVE_PORT);
  if (!SERVICE_NAME.test(service)) return `label ${SERVICE_LABEL} is "${service}"`;
  if (!INSTANCE_NUMBER.test(number)) return `label ${NUMBER_LABEL} is "${number}"`;
  const set = statefulSetOf(pod);
  if (set === undefined || !new RegExp(`^${service}(-g\\d+)?$`).test(set) || name !== `${set}-${number}`)
    return `it is not instance ${number} of a StatefulSet of "${service}"`;
  if (port === undefined) return `no container has a port "${SERVE_PORT}"`;
  if (pod.status.podIP === undefined) return 'it has no address';
  return { service, number: Number(number), address: `${pod.status.podIP}:${port.containerPort}` };
}

/** Returns the patch that makes a pod's readiness gate show whether it is serving; undefined if it already does. */
export function gatePatch(pod: Pod, now: Date): object | undefined {
  const wanted = isServing(pod) ? 'True' : 'False';
  const actual = conditionOf(pod, SERVING_GATE);
  if (actual === wanted || (actual === undefined && wanted === 'False')) return undefined;
  const withdrawn = pod.metadata.annotations[WITHDRAWN_ANNOTATION] !== undefined;
  const reason = wanted === 'True' ? 'Announced' : withdrawn ? 'Withdrawn' : 'NotReady';
  const condition = { type: SERVING_GATE, status: wanted, reason, lastTransitionTime: now.toISOString() };
  // The uid keeps the patch from applying to a newer pod with the same name.
  return { metadata: { uid: pod.metadata.uid }, status: { conditions: [condition] } };
}
