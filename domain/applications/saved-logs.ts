/** The logs of a failed trial, which a ConfigMap holds from when its pods stop until the trial is deleted. */

/** Its value is the name of the service. */
export const SAVED_LOGS_LABEL = 'zonewright.dev/logs-of';

/** The ConfigMap's key `logs` has a JSON list of these. */
export interface SavedLog {
  readonly instance: number;
  /** Absent if the pod has only one. */
  readonly container?: string | undefined;
  /** True for the log from before the container's last restart. */
  readonly previous: boolean;
  /** Each begins with its time, as the API server returns it. */
  readonly lines: readonly string[];
}
