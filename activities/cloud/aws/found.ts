/** What a look at the cloud finds of what operations make. */

/** Something in the cloud that may be what a plan asks for. */
export interface Found<Ref> {
  readonly ref: Ref;
  /** True when the owner's tags (or, for what bears no tags, its parent and natural name) say that this step made it. */
  readonly owned: boolean;
  /** The attempt that made it; 0 where that is not recorded. */
  readonly attempt: number;
  /**
   * How it differs from the plan: "cidr is 10.0.0.0/16, planned 172.16.0.0/23". Empty when it is as planned, and
   * when it is only half made, as a crash leaves it: `complete` makes the rest.
   */
  readonly mismatch: readonly string[];
  /** What of the plan is not there, since it is half made or somebody has taken it away. */
  readonly lacks?: readonly string[];
  /** On its way out: never adopted, and a removal waits until it is gone. */
  readonly leaving?: boolean;
  /** Of one that is leaving: it gets no further by itself, since its removal was cut short. */
  readonly stalled?: boolean;
}

/** Something an operation or zone left behind, as a sweep names it. */
export interface Leftover<Ref = unknown> {
  readonly id: string;
  readonly ref: Ref;
  /** Step and operation that its tags name; absent where it bears none. */
  readonly step?: string;
  readonly operation?: string;
  readonly zone?: string;
}

/** What a sweep looks for: everything of one operation (and of the zone that it is about), of one zone, or of all. */
export type SweepScope =
  | { readonly operation: string; readonly zone?: string }
  | { readonly zone: string; readonly environment: string }
  | { readonly environment: string };
