/** The storage quota of a zone's etcd clusters, and the disks that it needs. */
import { DEFAULT_VOLUME_GIB, type Volume } from '../volume.ts';

/** etcd keeps its database in memory, and a small director has 4 GiB. This is also etcd's own default. */
export const DEFAULT_ETCD_QUOTA_GIB = 2;
/** The largest quota that etcd's documentation advises: https://etcd.io/docs/v3.6/dev-guide/limit/ */
export const MAX_ETCD_QUOTA_GIB = 8;

/** The part of a root volume that the image and logs take. */
const SYSTEM_GIB = 6;
const WRITE_AHEAD_LOGS_GIB = 1;

interface MachineDisks {
  readonly rootVolume?: Volume | undefined;
}

export interface EtcdQuotaFields {
  readonly border: MachineDisks;
  readonly director: MachineDisks & {
    readonly etcdVolume?: Volume | undefined;
    readonly etcdQuotaGib?: number | undefined;
  };
}

/** Returns the "expected" text for each volume that is too small for the zone file's quota. */
export function etcdQuotaDiskProblems({ border, director }: EtcdQuotaFields): string[] {
  const { etcdQuotaGib: quota, etcdVolume, rootVolume } = director;
  if (quota === undefined) return [];
  const onDirector = { copies: 3, holds: 'both etcd databases and the copy that defragmentation makes' };
  const volumes = [
    etcdVolume
      ? {
          ...onDirector,
          key: 'director.etcdVolume',
          size: etcdVolume.sizeGib ?? DEFAULT_VOLUME_GIB.etcd,
          system: 0,
        }
      : {
          ...onDirector,
          key: 'director.rootVolume',
          size: rootVolume?.sizeGib ?? DEFAULT_VOLUME_GIB.director,
          system: SYSTEM_GIB,
        },
    {
      copies: 2,
      holds: 'a snapshot and its restored copy while a backup is proven',
      key: 'border.rootVolume',
      size: border.rootVolume?.sizeGib ?? DEFAULT_VOLUME_GIB.border,
      system: SYSTEM_GIB,
    },
  ];
  return volumes.flatMap(({ copies, holds, key, size, system }) => {
    const needed = copies * quota + WRITE_AHEAD_LOGS_GIB + system;
    if (needed <= size) return [];
    return `a smaller quota, or "${key}.sizeGib" of at least ${needed} instead of ${size}: that volume holds ${holds}`;
  });
}
