import type { EtcdCluster } from '../../domain/etcd/clusters.ts';
import { MEBIBYTE, type EtcdUsage } from '../../domain/etcd/upkeep.ts';

/** A healthy cluster with a quota of 2 GiB, led by director-0. Each member is given as its size and live data in MiB. */
export const etcdUsage = (
  sizes: readonly (readonly [sizeMib: number, usedMib: number])[],
  cluster: EtcdCluster = 'kubernetes',
): EtcdUsage => ({
  cluster,
  revision: '1000',
  alarms: [],
  members: sizes.map(([size, used], slot) => ({
    id: String(slot),
    name: `director-${slot}`,
    isLeader: slot === 0,
    database: { sizeBytes: size * MEBIBYTE, usedBytes: used * MEBIBYTE, quotaBytes: 2048 * MEBIBYTE },
  })),
});

export const withAlarm = (usage: EtcdUsage, alarm: string, member = 'director-1'): EtcdUsage => ({
  ...usage,
  alarms: [...usage.alarms, { alarm, member }],
});

export const withMemberDown = (usage: EtcdUsage, down: string): EtcdUsage => ({
  ...usage,
  members: usage.members.map((member) =>
    member.name === down
      ? { id: member.id, name: down, isLeader: false, problem: 'is not responding' }
      : member,
  ),
});

/** Three members of the same size. */
export const threeMembers = (sizeMib: number, usedMib: number): EtcdUsage =>
  etcdUsage(Array.from({ length: 3 }, () => [sizeMib, usedMib] as const));
