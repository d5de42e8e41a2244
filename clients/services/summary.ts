/** One row of `service list`. */
export interface ServiceSummary {
  readonly zone: string;
  readonly service: string;
  /** The numbers of the service's instances, e.g. `web@3…7`. During a roll there are two ranges, old and new. */
  readonly instances: string;
  readonly version: string;
  readonly images: readonly string[];
  readonly changedAt: string;
  readonly operation: string;
}
