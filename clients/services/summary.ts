/** One row of `service list`. */
export interface ServiceSummary {
  readonly zone: string;
  readonly service: string;
  /** Instance range, e.g. `web@3…7`. Two ranges during a roll. */
  readonly instances: string;
  readonly version: string;
  readonly images: readonly string[];
  readonly changedAt: string;
  readonly operation: string;
}
