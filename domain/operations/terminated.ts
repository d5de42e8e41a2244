import { kinds, type Kind } from '../resources/index.ts';

/** An operation that left something behind since others ended it, or that did so before Temporal forgot it. */
export interface CutOff {
  /** As tags and records name it. */
  readonly operation: string;
  readonly workflowId: string;
  readonly type: string;
  readonly zone?: string;
  /**
   * Terminated or timed out, it undid nothing and said nothing. Of the others Temporal knows nothing any more: by their
   * record they ended (`forgotten`), or were to leave what is there (`kept`); without one they are `unknown`.
   */
  readonly outcome: 'terminated' | 'timed out' | 'forgotten' | 'kept' | 'unknown';
  readonly endedAt?: string;
}

/** False where what is left may be wanted: a person chose to keep it, or somebody may be at work on it elsewhere. */
export const mayBeRemoved = ({ outcome }: CutOff): boolean => outcome !== 'kept' && outcome !== 'unknown';

/** What others may use by now: `image gc` and the rules of backups know when it may go. */
const SHARED: readonly Kind[] = [
  'delegation-set',
  'etcd-backup',
  'image',
  'image-verification',
  'snapshot-copy',
];

/** What an operation that worked on no zone has only for itself. */
export const OWN_KINDS: readonly Kind[] = kinds.filter((kind) => !SHARED.includes(kind));
