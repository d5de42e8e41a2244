/** Lists what a restored backup holds. */
import type { Etcd3 } from 'etcd3';
import type { BackupContents } from '../../domain/etcd/backup.ts';
import { ContentCounter } from '../../domain/objects/content-counts.ts';
import { creationTimeOfStoredNamespace } from '../../domain/etcd/identity.ts';
import { keysBelow } from './keys.ts';

const PREFIX = '/registry/';
const NAMESPACES = `${PREFIX}namespaces/`;

/** @param takenAt when the snapshot was taken, in ISO 8601 */
export async function readBackupContents(
  etcd: Etcd3,
  takenAt: string,
  signal: AbortSignal,
): Promise<BackupContents> {
  const createdAt = new Map<string, number>();
  for await (const key of keysBelow(etcd, NAMESPACES, signal)) {
    const time = creationTimeOfStoredNamespace((await etcd.get(key).string('latin1')) ?? '');
    if (time !== undefined) createdAt.set(key.slice(NAMESPACES.length), time);
  }
  const counter = new ContentCounter(createdAt, Date.parse(takenAt));
  for await (const key of keysBelow(etcd, PREFIX, signal)) counter.add(key.slice(PREFIX.length));
  return counter.contents();
}
