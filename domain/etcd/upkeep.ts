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

const isWorthDefragmenting = (database: EtcdDatabaseSize): boolean =>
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

/** Leaves out the members that do not respond. A full etcd refuses to replace them, so clearing NOSPACE cannot wait. */
export const withoutDownMembers = (usage: EtcdUsage): EtcdUsage => ({
  ...usage,
  members: usage.members.filter(({ database }) => database !== undefined),
});

export const formatDatabaseSize = (bytes: number): string =>
  bytes >= GIBIBYTE ? `${(bytes / GIBIBYTE).toFixed(1)} GiB` : `${Math.round(bytes / MEBIBYTE)} MiB`;

/** The deadline for compacting or defragmenting one member. Rewriting 8 GiB on a default gp3 volume takes minutes. */
export const DEFRAGMENT_MS = 10 * 60_000;

/** The share of its quota from which a database counts as nearly full. The alert `EtcdFull` uses the same. */
const NEARLY_FULL = 0.8;
/** The share of its quota that live data may take if NOSPACE is to stay cleared. */
const ROOM_TO_WRITE = 0.95;

const isNearlyFull = ({ sizeBytes, quotaBytes }: EtcdDatabaseSize): boolean =>
  sizeBytes >= NEARLY_FULL * quotaBytes;

export const hasAlarm = ({ alarms }: EtcdUsage, kind: 'NOSPACE' | 'CORRUPT'): boolean =>
  alarms.some(({ alarm }) => alarm === kind);

/**
 * Whether to defragment a cluster without being asked. Pausing its only member pauses the whole cluster, so that is
 * done only once the alternative, running into the quota, is near.
 */
export function isDueForDefragmentation(usage: EtcdUsage): boolean {
  if (hasAlarm(usage, 'CORRUPT') || whyNotDefragmentNow(usage) !== undefined) return false;
  const worthwhile = membersToDefragment(usage, false);
  if (usage.members.length > 1) return worthwhile.length > 0;
  return worthwhile.some(({ database }) => database !== undefined && isNearlyFull(database));
}

/** One line per alarm. */
export const alarmLines = ({ cluster, alarms }: EtcdUsage): string[] =>
  alarms.map(({ alarm, member }) => `${alarm} alarm on ${member}: the ${cluster} etcd refuses writes`);

const DELETE_DATA: Readonly<Record<EtcdCluster, string>> = {
  kubernetes: 'delete Kubernetes objects that you do not need, such as Events',
  discovery: 'delete keys that services keep in it',
};

/** What to do about a CORRUPT alarm. */
export function corruptionRemedy(zone: string, { cluster, alarms, members }: EtcdUsage): string {
  const names = alarms.flatMap(({ alarm, member }) => (alarm === 'CORRUPT' ? [member] : []));
  const isMinority =
    2 * names.length < members.length && names.every((name) => members.some((one) => one.name === name));
  const disarm = `"zonewright etcd disarm ${zone} --corrupt"`;
  if (isMinority)
    return `stop the instance of ${names.join(' and ')}, run ${disarm}, then "zonewright node remove" it and join a new director`;
  return cluster === 'kubernetes'
    ? `restore a backup with "zonewright etcd restore ${zone} latest", or accept the data as it is with ${disarm}`
    : `accept the data as it is with ${disarm}, or move to a new zone with "zonewright zone upgrade"`;
}

/** Returns why NOSPACE would be raised again at once, with the remedy, or `undefined` if every member has room. */
export function whyStillFull(zone: string, { cluster, members }: EtcdUsage): string | undefined {
  for (const { name, database } of members) {
    if (database === undefined || database.sizeBytes < ROOM_TO_WRITE * database.quotaBytes) continue;
    return `live data takes ${fillText(database)} on ${name}; ${DELETE_DATA[cluster]} (deletions still work), run "zonewright etcd disarm ${zone}" again, then raise "director.etcdQuotaGib"`;
  }
  return undefined;
}

/** Returns the remedy for each alarm, or else a warning if the fullest member nears its quota. */
export function etcdWarnings(zone: string, usage: EtcdUsage): string[] {
  const { cluster, members } = usage;
  if (hasAlarm(usage, 'CORRUPT')) return [`the ${cluster} etcd is corrupt: ${corruptionRemedy(zone, usage)}`];
  if (hasAlarm(usage, 'NOSPACE'))
    return [`the ${cluster} etcd is full: run "zonewright etcd disarm ${zone}"`];
  const [fullest] = members
    .flatMap(({ name, database }) => (database && isNearlyFull(database) ? [{ name, ...database }] : []))
    .toSorted((a, b) => b.sizeBytes - a.sizeBytes);
  if (fullest === undefined) return [];
  const remedy = isNearlyFull({ ...fullest, sizeBytes: fullest.usedBytes })
    ? `${DELETE_DATA[cluster]}, or raise "director.etcdQuotaGib"`
    : `run "zonewright etcd defrag ${zone}${isWorthDefragmenting(fullest) ? '' : ' --force'}"`;
  return [`the ${cluster} etcd takes ${fillText(fullest)} on ${fullest.name}: ${remedy}`];
}

/** Returns why a cluster's data does not fit a smaller quota, or `undefined` if it does. */
export function whyQuotaIsTooSmall({ cluster, members }: EtcdUsage, quotaBytes: number): string | undefined {
  // A new member copies another member's whole file, including its free space.
  const sizeBytes = Math.max(0, ...members.map(({ database }) => database?.sizeBytes ?? 0));
  if (sizeBytes < NEARLY_FULL * quotaBytes) return undefined;
  return `the ${cluster} etcd already takes ${formatDatabaseSize(sizeBytes)}`;
}

const fillText = ({ sizeBytes, quotaBytes }: EtcdDatabaseSize): string =>
  `${formatDatabaseSize(sizeBytes)} of its quota of ${formatDatabaseSize(quotaBytes)}`;

export interface DefragmentedMember {
  readonly cluster: EtcdCluster;
  readonly member: string;
  readonly beforeBytes: number;
  readonly afterBytes: number;
}
