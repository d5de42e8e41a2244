import { ZonewrightError } from '../errors.ts';
import type { SnapshotRecord } from '../etcd/backup.ts';
import { isProven, type Backup } from '../etcd/catalogue.ts';
import type { ZoneAbout } from './manifest.ts';

/**
 * What a zone is brought back from. A partly proven backup is one, too: who has only that needs it.
 *
 * @throws {ZonewrightError} `InvalidInput` unless it is a proven backup of this very zone
 */
export function provenSnapshot(
  { zone, domain, createdAt }: Pick<ZoneAbout, 'zone' | 'domain' | 'createdAt'>,
  { backup, state, claim, snapshot, unreadable }: Backup,
): SnapshotRecord {
  const refuse = (why: string) =>
    new ZonewrightError('InvalidInput', `Cannot restore zone "${zone}" from backup "${backup}": ${why}`);
  if (unreadable !== undefined) throw refuse(unreadable.join('\n'));
  if (claim === undefined || claim.zone !== zone || claim.domain !== domain)
    throw refuse(`it is of ${claim ? `zone "${claim.domain}"` : 'an unknown zone'}, expected "${domain}"`);
  if (claim.zoneCreatedAt !== createdAt)
    throw refuse(
      `it is of a zone of this name that was created at ${claim.zoneCreatedAt}, this one at ${createdAt}`,
    );
  if (!isProven({ state }) || snapshot === undefined)
    throw refuse(
      `it is ${state}, expected a proven one; "zonewright etcd prove ${zone} ${backup}" proves it`,
    );
  return snapshot;
}
