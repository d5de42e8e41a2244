/** Which backup `latest` stands for, and what a user should know before relying on a backup. */
import { contentsOf, isProven, type Backup, isSafetyBackup } from './catalogue.ts';
import type { LossPin } from './findings.ts';

/**
 * Returns the newest backup that passed every check. A safety backup holds the state that a restore discarded, so it is
 * chosen only if there is no other. The same goes for a backup of a copy of the cluster.
 *
 * @param backups latest first
 */
export function latestBackup(backups: readonly Backup[]): Backup | undefined {
  const proven = backups.filter(({ state }) => state === 'proven');
  return proven.find((one) => !isSafetyBackup(one) && !one.ofCopy) ?? proven[0];
}

/** Returns warnings about backups that may suit the user better than `latest`. */
export function latestBackupWarnings(
  chosen: Backup,
  backups: readonly Backup[],
  losses: readonly LossPin[],
): string[] {
  const at = backups.indexOf(chosen);
  const newer = backups
    .slice(0, at)
    .find((one) => isProven(one) || one.state === 'unproven' || one.unavailable !== undefined);
  const older = new Set(backups.slice(at + 1).map(({ backup }) => backup));
  return [
    ...losses
      .filter(({ backup }) => older.has(backup))
      .map(({ backup, reason }) => `${reason}; ${backup} is the last backup from before that`),
    ...(newer === undefined
      ? []
      : [`${newer.backup} is newer than ${chosen.backup}, but ${whySkipped(newer)}`]),
  ];
}

function whySkipped({ state, ofCopy, unavailable }: Backup): string {
  if (ofCopy) return 'it comes from a restored etcd, which may be only a copy of the cluster';
  return unavailable ?? (state === 'proven' ? 'the safety backup of a restore' : state);
}

/** False only if the backup's proof has listed all namespaces, and this one is not among them. */
export function mayHaveNamespace(backup: Backup, namespace: string): boolean {
  const contents = contentsOf(backup);
  return contents === undefined || contents.unlisted !== undefined || contents.namespaces.includes(namespace);
}

/** Says where to look for a namespace that `chosen` does not have. @param backups latest first */
export function whereNamespaceIs(namespace: string, chosen: Backup, backups: readonly Backup[]): string {
  const others = backups.filter((one) => one !== chosen && isProven(one) && mayHaveNamespace(one, namespace));
  const found = others.find((one) => contentsOf(one)?.namespaces.includes(namespace));
  if (found !== undefined) return `the newest backup that has it is ${found.backup}, of ${found.startedAt}`;
  return others[0] === undefined
    ? 'no other proven backup has it'
    : `the proofs of ${others.length} other backups do not list all namespaces; the newest of them is ${others[0].backup}`;
}
