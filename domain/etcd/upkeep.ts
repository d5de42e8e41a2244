/** How full a zone's etcd members are, and when defragmenting one is worth the pause. */
import type { EtcdCluster } from './clusters.ts';

export const MEBIBYTE = 2 ** 20;
export const GIBIBYTE = 2 ** 30;

export interface EtcdDatabaseSize {
  /** The size of the database file. etcd compares this with the quota. */
  readonly sizeBytes: number;
  /** The part of the file that holds data. Defragmentation frees the rest. */
  readonly usedBytes: number;
  readonly quotaBytes: number;
}

export interface EtcdMemberUsage {
  readonly id: string;
  readonly name: string;
  readonly isLeader: boolean;
  /** Absent if the member does not respond. */
  readonly database?: EtcdDatabaseSize;
  /** Why no member may be paused now, such as "is not responding". Absent for a healthy member. */
  readonly problem?: string;
}

export interface EtcdAlarm {
  /** `NOSPACE` or `CORRUPT`. */
  readonly alarm: string;
  /** The member's name, or its id if it has left the cluster. */
  readonly member: string;
}

export interface EtcdUsage {
  readonly cluster: EtcdCluster;
  readonly revision: string;
  readonly members: readonly EtcdMemberUsage[];
  readonly alarms: readonly EtcdAlarm[];
}

/** A member is defragmented if that frees both this share of its file and this amount. */
export const WORTHWHILE = { share: 0.4, bytes: 100 * MEBIBYTE } as const;

export const freeBytes = ({ sizeBytes, usedBytes }: EtcdDatabaseSize): number => sizeBytes - usedBytes;

export const isWorthDefragmenting = (database: EtcdDatabaseSize): boolean =>
  freeBytes(database) >= Math.max(WORTHWHILE.bytes, WORTHWHILE.share * database.sizeBytes);

/** Returns the members to defragment, in order. The leader is last, so a failure shows on a follower first. */
export const membersToDefragment = ({ members }: EtcdUsage, force: boolean): EtcdMemberUsage[] =>
  members
    .filter(({ database }) => force || (database !== undefined && isWorthDefragmenting(database)))
    .toSorted((a, b) => Number(a.isLeader) - Number(b.isLeader));

/** Returns why no member of the cluster may be paused now, or `undefined` if all members are healthy. */
export function whyNotDefragmentNow({ members }: EtcdUsage): string | undefined {
  const problems = members.flatMap(({ name, problem }) => (problem ? [`${name} ${problem}`] : []));
  return problems.length === 0 ? undefined : problems.join(', ');
}

export const formatDatabaseSize = (bytes: number): string =>
  bytes >= GIBIBYTE ? `${(bytes / GIBIBYTE).toFixed(1)} GiB` : `${Math.round(bytes / MEBIBYTE)} MiB`;

/** The deadline for compacting or defragmenting one member. Rewriting 8 GiB on a default gp3 volume takes minutes. */
export const DEFRAGMENT_MS = 10 * 60_000;
