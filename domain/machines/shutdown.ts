/** How long a worker node that shuts down waits for its pods. EC2 cuts the power after a few minutes. */

/** The longest grace period. Pods of `kube-system` stop after the others, which may need their DNS or volumes. */
export const SHUTDOWN_GRACE_SECONDS = { workloads: 120, system: 30 } as const;

/** The stop timeout of the units that wait for the pods. */
export const SHUTDOWN_TIMEOUT_SECONDS = SHUTDOWN_GRACE_SECONDS.workloads + SHUTDOWN_GRACE_SECONDS.system + 30;
