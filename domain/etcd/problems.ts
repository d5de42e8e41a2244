/** A problem lasts until it is cured, or a user acknowledges it. */
export interface BackupProblem {
  /** `not restorable`, `loss`, `restore`, `two clusters`, `key` or `not checked`. Later releases may add kinds. */
  readonly kind: string;
  /** The backup that cannot be restored, or that is kept because of the problem. */
  readonly backup?: string;
  readonly text: string;
}

/** A check that could not run has not passed. */
export const notCheckedProblem = (zone: string, reason: string): BackupProblem => ({
  kind: 'not checked',
  text: `cannot check the backups of ${zone}: ${reason}`,
});
