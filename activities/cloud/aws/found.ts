/** Types that resource handlers return when they look up existing resources or list those that were left behind. */

/** An existing resource that may be the one that a plan step asks for. */
export interface FoundResource<Ref> {
  readonly ref: Ref;
  /** True if this step created it, judging by its owner tags or, if it cannot be tagged, by its parent and name. */
  readonly owned: boolean;
  /** The activity attempt that created it; 0 if that is not recorded. */
  readonly attempt: number;
  /**
   * Differences from the plan: "cidr is 10.0.0.0/16, planned 172.16.0.0/23". Empty if the resource matches the plan,
   * and also if a crash left it partly created, in which case the handler's `complete` finishes it.
   */
  readonly mismatch: readonly string[];
  /** Planned components that are missing, because creation was interrupted or they were deleted later. */
  readonly lacks?: readonly string[];
  /** True while the resource is being deleted. A step never reuses such a resource, and waits until it is gone. */
  readonly leaving?: boolean;
  /** True if the resource's deletion was interrupted and will not finish by itself. Set only with `leaving`. */
  readonly stalled?: boolean;
}

/** A resource that an operation or zone left behind, as found by a sweep (a search by owner tags). */
export interface LeftoverResource<Ref = unknown> {
  readonly id: string;
  readonly ref: Ref;
  /** The step id in the resource's owner tags. Like `operation` and `zone`, absent if the resource has no tags. */
  readonly step?: string;
  readonly operation?: string;
  readonly zone?: string;
}

/** Selects the resources to sweep: those of an operation (and its zone), of a zone, or of a whole environment. */
export type SweepScope =
  | { readonly operation: string; readonly zone?: string }
  | { readonly zone: string; readonly environment: string }
  | { readonly environment: string };
