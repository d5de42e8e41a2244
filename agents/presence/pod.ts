import { INSTANCE_NUMBER, SERVICE_NAME } from '../../domain/discovery/keys.ts';
import {
  INSTANCE_NUMBER_LABEL,
  SERVING_PORT_NAME,
  SERVICE_LABEL,
  SERVING_READINESS_GATE,
  DEREGISTERED_ANNOTATION,
  STATIC_ROUTING_LABEL,
  SERVING_PORT_ANNOTATION,
} from '../../domain/discovery/values.ts';
import type { Pod } from '../host/pods.ts';
import { deploymentPodNumber, TEMPLATE_HASH_LABEL } from '../../domain/discovery/deployment-pods.ts';

/** Whether a pod should receive requests: its containers are ready, and it is not being deleted or deregistered. */
export const isServing = (pod: Pod): boolean =>
  podConditionStatus(pod, 'ContainersReady') === 'True' && !isLeaving(pod);

const isLeaving = ({ metadata }: Pod): boolean =>
  metadata.deletionTimestamp !== undefined || metadata.annotations[DEREGISTERED_ANNOTATION] !== undefined;

/** Whether routers keep a pod that they already have, even if it fails its health check. */
export const staysRouted = (pod: Pod): boolean =>
  pod.metadata.labels[STATIC_ROUTING_LABEL] !== undefined && !isLeaving(pod);

const podConditionStatus = ({ status }: Pod, type: string): string | undefined =>
  status.conditions.find((each) => each.type === type)?.status;

/** Name of the StatefulSet or ReplicaSet that owns a pod. */
const ownerOf = ({ metadata: { ownerReferences } }: Pod, ownerKind: string): string | undefined =>
  ownerReferences.find(({ kind, controller }) => controller && kind === ownerKind)?.name;

export interface PodRegistration {
  readonly service: string;
  readonly number: number;
  /** `ip:port` */
  readonly address: string;
}

/** Returns the registration for a serving pod, or a message that explains why it cannot be registered. */
export function podRegistrationOf(pod: Pod): PodRegistration | string {
  const { labels, annotations } = pod.metadata;
  const service = labels[SERVICE_LABEL] ?? '';
  const port =
    annotations[SERVING_PORT_ANNOTATION] ??
    pod.spec.containers.flatMap(({ ports }) => ports).find(({ name }) => name === SERVING_PORT_NAME)
      ?.containerPort;
  if (!SERVICE_NAME.test(service)) return `label ${SERVICE_LABEL} is "${service}"`;
  const number = instanceNumberOf(pod, service);
  if (typeof number === 'string') return number;
  if (port === undefined) return `no container has a port "${SERVING_PORT_NAME}"`;
  if (pod.status.podIP === undefined) return 'it has no address';
  return { service, number, address: `${pod.status.podIP}:${port}` };
}

/** Returns a pod's instance number, or a message that explains why it has none. */
function instanceNumberOf(pod: Pod, service: string): number | string {
  const { labels, annotations, name } = pod.metadata;
  const templateHash = labels[TEMPLATE_HASH_LABEL];
  if (templateHash && ownerOf(pod, 'ReplicaSet') && SERVING_PORT_ANNOTATION in annotations)
    return deploymentPodNumber(templateHash, pod.status.podIP);
  const number = labels[INSTANCE_NUMBER_LABEL] ?? '';
  if (!INSTANCE_NUMBER.test(number)) return `label ${INSTANCE_NUMBER_LABEL} is "${number}"`;
  const set = ownerOf(pod, 'StatefulSet');
  if (set === undefined || !new RegExp(`^${service}(-g\\d+)?$`).test(set) || name !== `${set}-${number}`)
    return `the pod is not instance ${number} of a StatefulSet of "${service}"`;
  return Number(number);
}

/** Returns the patch that makes a pod's readiness gate show whether it is serving; undefined if none is needed. */
export function readinessGatePatch(pod: Pod, now: Date): object | undefined {
  const wanted = isServing(pod) ? 'True' : 'False';
  const actual = podConditionStatus(pod, SERVING_READINESS_GATE);
  if (actual === wanted || (actual === undefined && wanted === 'False')) return undefined;
  const withdrawn = pod.metadata.annotations[DEREGISTERED_ANNOTATION] !== undefined;
  // Disruption budgets ignore a terminating pod, and a roll has drained this one.
  if (withdrawn && pod.metadata.deletionTimestamp !== undefined) return undefined;
  const reason = wanted === 'True' ? 'Announced' : withdrawn ? 'Withdrawn' : 'NotReady';
  const condition = {
    type: SERVING_READINESS_GATE,
    status: wanted,
    reason,
    lastTransitionTime: now.toISOString(),
  };
  // The uid keeps the patch from applying to a newer pod with the same name.
  return { metadata: { uid: pod.metadata.uid }, status: { conditions: [condition] } };
}
