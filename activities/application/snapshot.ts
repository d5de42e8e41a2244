import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { LiveObject } from './cluster.ts';

/** An object as it was before a release changed it. */
export interface Snapshot {
  readonly ref: ObjectRef;
  /** Absent if the release creates the object. */
  readonly before?: LiveObject | undefined;
  /** Set if the object decides which version runs or gets requests. Such an object is restored before the user is asked about a failure. */
  readonly movesTraffic?: boolean;
  /** Like `movesTraffic`, for an object that may have to wait for the answer. */
  readonly affectsPods?: boolean;
  /** Set for a Deployment whose count an autoscaler controls. */
  readonly keepsReplicas?: boolean;
  /** When the snapshot was saved, by the API server's clock. */
  readonly savedAt?: string;
}

export const isRestoredFirst = ({ movesTraffic, affectsPods }: Snapshot): boolean =>
  movesTraffic === true || affectsPods === true;
