import { kinds, type Kind } from '../resources/index.ts';

/** An operation that left resources behind, and that was terminated or is no longer known to Temporal. */
export interface InterruptedOperation {
  /** The operation id, as in tags and records. */
  readonly operation: string;
  readonly workflowId: string;
  readonly type: string;
  readonly zone?: string;
  /**
   * `terminated` and `timed out`: it ended without undoing its steps. In the other cases Temporal no longer knows it:
   * its record says that it ended (`forgotten`) or that its resources were to be kept (`kept`), or it has no record
   * (`unknown`).
   */
  readonly outcome: 'terminated' | 'timed out' | 'forgotten' | 'kept' | 'unknown';
  readonly endedAt?: string;
}

/** False if the leftovers may still be needed: a user chose to keep them, or the operation may be running elsewhere. */
export const mayBeRemoved = ({ outcome }: InterruptedOperation): boolean =>
  outcome !== 'kept' && outcome !== 'unknown';

/** Resource kinds that others may use by now. `image gc` and backup retention decide when to remove them. */
const SHARED: readonly Kind[] = [
  'delegation-set',
  'etcd-backup',
  'image',
  'image-verification',
  'snapshot-copy',
];

/** The resource kinds that belong exclusively to an operation that has no zone. */
export const EXCLUSIVE_KINDS: readonly Kind[] = kinds.filter((kind) => !SHARED.includes(kind));
