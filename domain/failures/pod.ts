/** Why a pod does not run, from what the API server knows of it. */
import { CREDENTIALS } from '../services/spec/credentials.ts';
import { SECRETS } from '../services/spec/secrets.ts';
import { evidence, exitText, lastWords } from './exit-reason.ts';

interface Ended {
  readonly exitCode: number;
  readonly reason?: string;
  /** What it left as its last words, else the end of its log: `terminationMessagePolicy`. */
  readonly message?: string;
}

/** Of the API's types what is looked at. */
export interface ContainerSeen {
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

export interface PodSeen {
  readonly phase?: string;
  readonly reason?: string;
  readonly message?: string;
  readonly conditions?: ReadonlyArray<{
    readonly type: string;
    readonly status: string;
    readonly message?: string;
  }>;
  readonly initContainerStatuses?: readonly ContainerSeen[];
  readonly containerStatuses?: readonly ContainerSeen[];
}

/** What the cluster noted about the pod, the latest last. */
export interface PodEvent {
  readonly reason?: string;
  readonly message?: string;
  readonly type?: string;
}

/** Reasons with which a kubelet says that there is no such image for it. */
export const NO_IMAGE: readonly string[] = [
  'ErrImagePull',
  'ImagePullBackOff',
  'ErrImageNeverPull',
  'InvalidImageName',
  'ImageInspectError',
  'RegistryUnavailable',
];

/** One sentence; the end of a container's log follows it in further lines. */
export function whyNotUp(pod: PodSeen, events: readonly PodEvent[] = []): string {
  if (pod.reason) return `${pod.reason}: ${pod.message ?? 'the cluster does not say why'}`;
  const unplaced = pod.conditions?.find(({ type, status }) => type === 'PodScheduled' && status === 'False');
  if (unplaced) return `no node takes it: ${unplaced.message ?? 'the scheduler does not say why'}`;
  const initial = pod.initContainerStatuses?.find(
    (one) => !one.ready && one.state?.terminated?.exitCode !== 0,
  );
  const bad = initial ?? pod.containerStatuses?.find(({ ready }) => !ready);
  if (bad) return whyNotReady(bad, events);
  return (
    lastTrouble(events) ?? (pod.phase === 'Running' ? 'it is about to be ready' : 'it is being prepared')
  );
}

function whyNotReady(container: ContainerSeen, events: readonly PodEvent[]): string {
  const { name, state, lastState, restartCount } = container;
  const { waiting, terminated } = state ?? {};
  const reason = waiting?.reason ?? '';
  if (NO_IMAGE.includes(reason)) return noImage(container, events);
  const ended = terminated ?? lastState?.terminated;
  if (ended) return endedText(name, ended, restartCount, events);
  const trouble = lastTrouble(events);
  if (waiting && !['ContainerCreating', 'PodInitializing', ''].includes(reason))
    return `container "${name}" cannot be started: ${reason}: ${waiting.message ?? trouble ?? 'the kubelet does not say why'}`;
  if (waiting) return trouble ?? beingPulled(events) ?? `container "${name}" is being prepared`;
  return `container "${name}" runs and is not ready${trouble === undefined ? '' : `: ${trouble}`}`;
}

/** A registry that nobody reaches keeps the kubelet waiting for half a minute before it says so. */
function beingPulled(events: readonly PodEvent[]): string | undefined {
  const { reason, message = '' } =
    events.findLast((event) => /^Pull(ing|ed)$/.test(event.reason ?? '')) ?? {};
  return reason === 'Pulling' ? `${message.replace(/^Pulling /, '')} is being pulled` : undefined;
}

/** While the kubelet pauses between two attempts only its event still has the registry's words. */
function noImage({ image, state }: ContainerSeen, events: readonly PodEvent[]): string {
  const event = events.findLast(({ message = '' }) => /^Failed to pull image/.test(message));
  const { reason = '', message } = state?.waiting ?? {};
  const words = event?.message ?? (message ? `${reason}: ${message}` : reason);
  return `image "${image ?? ''}" cannot be had: ${words.replace(/^Failed to pull image "[^"]*": /, '')}`;
}

function endedText(
  name: string,
  { exitCode, reason = '', message = '' }: Ended,
  restarts: number,
  events: readonly PodEvent[],
): string {
  const how =
    reason === 'OOMKilled' ? `${exitCode} (it needed more memory than it may have)` : exitText(exitCode);
  const times = restarts > 1 ? `, ${restarts} times` : '';
  const words = lastWords(message);
  // One that fails its liveness probe is ended by the kubelet and does not know why.
  const killed = events.findLast(({ reason: what }) => what === 'Killing' || what === 'Unhealthy');
  const because = words === '' ? killed?.message : words;
  const told = exitCode === 0 ? 'it ended by itself, and shall go on running' : 'it said nothing';
  return `container "${name}" ended with ${how}${times}: ${because ?? told}${evidence(message)}`;
}

function lastTrouble(events: readonly PodEvent[]): string | undefined {
  const message = events.findLast((event) => event.type === 'Warning' && event.message)?.message;
  // The kubelet says that a folder is none, of one that is made once they are there.
  if (message?.includes(`${CREDENTIALS}/`))
    return "its node waits for the service's credentials to be signed";
  return message?.includes(`${SECRETS}/`) ? "its node waits for the service's secrets" : message;
}
