/** Explains why a pod is not ready, from its status and events. */
import { NODE_CREDENTIALS_DIR } from '../services/spec/credentials.ts';
import { NODE_SECRETS_DIR } from '../services/spec/secrets.ts';
import { fullOutputIfTruncated, exitCodeText, lastOutputLines } from './exit-reason.ts';

interface Ended {
  readonly startedAt?: Date | string;
  readonly exitCode: number;
  readonly reason?: string;
  /** The termination message, or else the end of the log. Absent if the log has not been read. */
  readonly message?: string;
}

/** The fields of Kubernetes' `ContainerStatus` that are used here. */
export interface ContainerStatusView {
  readonly name: string;
  readonly ready: boolean;
  readonly restartCount: number;
  readonly image?: string;
  readonly state?: {
    readonly waiting?: { readonly reason?: string; readonly message?: string };
    readonly running?: object;
    readonly terminated?: Ended;
  };
  readonly lastState?: { readonly terminated?: Ended };
}

export interface PodStatusView {
  readonly phase?: string;
  readonly reason?: string;
  readonly message?: string;
  readonly conditions?: ReadonlyArray<{
    readonly type: string;
    readonly status: string;
    readonly message?: string;
    readonly lastTransitionTime?: Date | string;
  }>;
  readonly initContainerStatuses?: readonly ContainerStatusView[];
  readonly containerStatuses?: readonly ContainerStatusView[];
}

/** An event of a pod. Lists of these are ordered oldest first. */
export interface PodEvent {
  readonly reason?: string;
  readonly message?: string;
  readonly type?: string;
}

/** The kubelet's waiting reasons for an image that it cannot pull. */
export const IMAGE_PULL_FAILURES: readonly string[] = [
  'ErrImagePull',
  'ImagePullBackOff',
  'ErrImageNeverPull',
  'InvalidImageName',
  'ImageInspectError',
  'RegistryUnavailable',
];

/** Explains in one sentence why a pod is not ready, followed by the end of the container's log if there is one. */
export function whyPodIsNotReady(pod: PodStatusView, events: readonly PodEvent[] = []): string {
  if (pod.reason) return `${pod.reason}: ${pod.message ?? 'no reason given'}`;
  const unplaced = pod.conditions?.find(({ type, status }) => type === 'PodScheduled' && status === 'False');
  if (unplaced) return `it cannot be scheduled: ${unplaced.message ?? 'no reason given'}`;
  const initial = pod.initContainerStatuses?.find(
    (one) => !one.ready && one.state?.terminated?.exitCode !== 0,
  );
  const bad = initial ?? pod.containerStatuses?.find(({ ready }) => !ready);
  if (bad) return whyNotReady(bad, events);
  return (
    lastWarning(events) ?? (pod.phase === 'Running' ? 'it is about to be ready' : 'it is being prepared')
  );
}

/** Explains how a container of a pod last ended, even if it runs again. */
export function lastExitText({ containerStatuses = [] }: PodStatusView): string | undefined {
  for (const { name, state, lastState, restartCount } of containerStatuses) {
    const ended = state?.terminated ?? lastState?.terminated;
    if (ended) return endedText(name, ended, restartCount, []);
  }
  return undefined;
}

function whyNotReady(container: ContainerStatusView, events: readonly PodEvent[]): string {
  const { name, state, lastState, restartCount } = container;
  const { waiting, terminated } = state ?? {};
  const reason = waiting?.reason ?? '';
  if (IMAGE_PULL_FAILURES.includes(reason)) return noImage(container, events);
  const ended = terminated ?? lastState?.terminated;
  if (ended) return endedText(name, ended, restartCount, events);
  const warning = lastWarning(events);
  if (waiting && !['ContainerCreating', 'PodInitializing', ''].includes(reason))
    return `container "${name}" cannot be started: ${reason}: ${waiting.message ?? warning ?? 'no reason given'}`;
  if (waiting) return warning ?? beingPulled(events) ?? `container "${name}" is being prepared`;
  return `container "${name}" is running but not ready${warning === undefined ? '' : `: ${warning}`}`;
}

/**
 * Describes an image pull in progress, from the pod's events. The kubelet takes half a minute to report an unreachable
 * registry, and until then the `Pulling` event is the only information.
 */
function beingPulled(events: readonly PodEvent[]): string | undefined {
  const { reason, message = '' } =
    events.findLast((event) => /^Pull(ing|ed)$/.test(event.reason ?? '')) ?? {};
  return reason === 'Pulling' ? `${message.replace(/^Pulling /, '')} is being pulled` : undefined;
}

/** Describes a failed image pull. During the kubelet's back-off, only the pod's events have the registry's error. */
function noImage({ image, state }: ContainerStatusView, events: readonly PodEvent[]): string {
  const event = events.findLast(({ message = '' }) => /^Failed to pull image/.test(message));
  const { reason = '', message } = state?.waiting ?? {};
  const words = event?.message ?? (message ? `${reason}: ${message}` : reason);
  return `image "${image ?? ''}" cannot be pulled: ${words.replace(/^Failed to pull image "[^"]*": /, '')}`;
}

function endedText(
  name: string,
  { exitCode, reason = '', message }: Ended,
  restarts: number,
  events: readonly PodEvent[],
): string {
  const how = reason === 'OOMKilled' ? `${exitCode} (it exceeded its memory limit)` : exitCodeText(exitCode);
  const times = restarts > 1 ? `, ${restarts} times` : '';
  const words = lastOutputLines(message ?? '');
  // A container that the kubelet kills for a failed liveness probe logs no reason.
  const killed = events.findLast(({ reason: what }) => what === 'Killing' || what === 'Unhealthy');
  const because = words === '' ? killed?.message : words;
  const silence = message === undefined ? '"kubectl logs" may show why' : 'it wrote no output';
  const fallback = exitCode === 0 ? 'it exited, but a service must keep running' : silence;
  return `container "${name}" ended with ${how}${times}: ${because ?? fallback}${fullOutputIfTruncated(message ?? '')}`;
}

function lastWarning(events: readonly PodEvent[]): string | undefined {
  const message = events.findLast((event) => event.type === 'Warning' && event.message)?.message;
  // The kubelet reports a missing hostPath until the node's agent has the files and creates the directory.
  if (message?.includes(`${NODE_CREDENTIALS_DIR}/`))
    return "its node waits for the service's credentials to be signed";
  return message?.includes(`${NODE_SECRETS_DIR}/`) ? "its node waits for the service's secrets" : message;
}
