/** A pod as a drain reads it. */
export interface PodView {
  /** `<namespace>/<name>` */
  readonly pod: string;
  readonly uid: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Kind of the controller that makes it anew elsewhere; absent where nobody does. */
  readonly controller?: string;
  /** Made by the kubelet itself from a file: the API server cannot move it. */
  readonly mirror: boolean;
  /** `Pending`, `Running`, `Succeeded`, `Failed`, `Unknown` */
  readonly phase: string;
  readonly ready: boolean;
  /** Until when it may take to end, ISO 8601; absent while nobody has asked it to. */
  readonly endsBy?: string;
  readonly finalizers: readonly string[];
  /** True when it has volumes that are emptied with it. */
  readonly emptied: boolean;
  /** ISO 8601 */
  readonly createdAt: string;
  /** Service of which it is an instance. */
  readonly service?: string;
  /** True when routers are to forget it. */
  readonly withdrawn: boolean;
}

export const hasEnded = ({ phase }: PodView): boolean => phase === 'Succeeded' || phase === 'Failed';

/** True while it may be sent requests. */
export const serves = ({ ready, withdrawn, endsBy }: PodView): boolean =>
  ready && !withdrawn && endsBy === undefined;

/**
 * True for what a drain has to move. A pod that has ended is in nobody's way, whoever keeps its object; one of a
 * DaemonSet would be made anew right here.
 */
export const mustGo = (pod: PodView): boolean =>
  !pod.mirror && !hasEnded(pod) && pod.controller !== 'DaemonSet';

/** Clocks of API server and workflows may differ by this much, milliseconds. */
const CLOCKS_MS = 10_000;

/**
 * True for a pod that came although the node takes none any more: it tolerates that, and would come again however often
 * it is evicted. It goes with the machine, as pods of DaemonSets do.
 */
export const cameLater = ({ createdAt }: PodView, cordonedAt: string): boolean =>
  Date.parse(createdAt) > Date.parse(cordonedAt) + CLOCKS_MS;
