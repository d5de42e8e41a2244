/** The fields of a pod that a drain needs. */
export interface PodView {
  /** `<namespace>/<name>` */
  readonly pod: string;
  readonly uid: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Kind of the pod's controller. Absent if it has none. */
  readonly controller?: string;
  /** True for a static pod, which the kubelet runs from a file and the API server cannot evict. */
  readonly mirror: boolean;
  /** `Pending`, `Running`, `Succeeded`, `Failed`, `Unknown` */
  readonly phase: string;
  readonly ready: boolean;
  /** End of the termination grace period, ISO 8601. Absent unless the pod is being deleted. */
  readonly endsBy?: string;
  readonly finalizers: readonly string[];
  /** True if the pod has emptyDir volumes, whose data an eviction deletes. */
  readonly emptied: boolean;
  /** When the pod was created, ISO 8601. */
  readonly createdAt: string;
  /** The service that the pod is an instance of. */
  readonly service?: string;
  /** In place of `service`, if the pod belongs to the Deployment of a service. */
  readonly deploymentOf?: string;
  /** True if the pod has been marked for deregistration from the routers. */
  readonly withdrawn: boolean;
}

export const isPodFinished = ({ phase }: PodView): boolean => phase === 'Succeeded' || phase === 'Failed';

/** Whether the pod can receive requests: it is ready, not deregistered and not terminating. */
export const isPodServing = ({ ready, withdrawn, endsBy }: PodView): boolean =>
  ready && !withdrawn && endsBy === undefined;

/**
 * Whether a drain must evict the pod. Finished pods need no eviction, and DaemonSet pods would come back on this node.
 */
export const needsEviction = (pod: PodView): boolean =>
  !pod.mirror && !isPodFinished(pod) && pod.controller !== 'DaemonSet';

/** Allowed clock skew between the API server and the workflow. */
const CLOCK_SKEW_MS = 10_000;

/**
 * Whether the pod was created after its node was cordoned. Such a pod tolerates the cordon and would return after
 * every eviction, so a drain leaves it running until the machine is terminated, like a DaemonSet pod.
 */
export const wasPodCreatedAfterCordon = ({ createdAt }: PodView, cordonedAt: string): boolean =>
  Date.parse(createdAt) > Date.parse(cordonedAt) + CLOCK_SKEW_MS;

/** The labels of the test pod that checks a new worker node, a new zone and a restored one. */
export const PROBE_POD_LABELS = { app: 'zonewright-check' } as const;
