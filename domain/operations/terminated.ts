import { kinds, type Kind } from '../resources/index.ts';

/** Removes what interrupted operations have left, inside and outside of zones. */
export const CLEAN_UP_COMMAND = 'zonewright op clean-up --remove --zones';

/** An operation that left resources behind, and that was terminated or is no longer known to Temporal. */
export interface InterruptedOperation {
  /** The operation id, as in tags and records. */
  readonly operation: string;
  readonly workflowId: string;
  readonly type: string;
  readonly zone?: string;
  /**
   * `terminated` and `timed out`: it ended without undoing its steps. In the other cases it has left resources,
   * and its record says that it ended (`forgotten`) or that they were to be kept (`kept`), or it has no record and
   * Temporal does not know it (`unknown`).
   */
  readonly outcome: 'terminated' | 'timed out' | 'forgotten' | 'kept' | 'unknown';
  readonly endedAt?: string;
}

/** True if an operation's leftovers can be removed: no user chose to keep them, and it is known to have ended. */
export const canRemoveLeftovers = ({ outcome }: InterruptedOperation): boolean =>
  outcome !== 'kept' && outcome !== 'unknown';

/** Resource kinds that other operations might use by now. `image gc` and backup retention decide when to remove them. */
const SHARED: readonly Kind[] = [
  'delegation-set',
  'etcd-backup',
  'image',
  'image-verification',
  'snapshot-copy',
];

/** The resource kinds that belong exclusively to an operation that has no zone. */
export const OPERATION_OWNED_KINDS: readonly Kind[] = kinds.filter((kind) => !SHARED.includes(kind));
