import { DEFAULT_ETCD_QUOTA_GIB } from '../../domain/etcd/quota.ts';
import { GIBIBYTE } from '../../domain/etcd/upkeep.ts';
import type { MachineConfig } from '../../domain/machine-config.ts';

export interface UnitFileReader {
  readonly read: (path: string) => string | undefined;
  /** Lists a folder on the machine; empty if it does not exist. */
  readonly list?: (folder: string) => readonly string[];
}

const UNITS = ['etcd.service', 'etcd-discovery.service'].map((unit) => `/etc/systemd/system/${unit}`);

/**
 * Returns the variable from which both etcd clusters read their quota. A variable needs no support in the units, so it
 * also works with a user's older copy of the recipe. An image whose units set a quota keeps it: etcd refuses to start
 * with both a flag and a variable.
 *
 * @throws {Error} if both the zone file and the image set a quota
 */
export function etcdQuotaVariables(
  { role, cluster }: MachineConfig,
  { read, list = () => [] }: UnitFileReader,
): Record<string, string> {
  if (role !== 'director') return {};
  const { quotaGib } = cluster.etcd;
  const withOwnQuota = UNITS.flatMap((unit) => [
    unit,
    ...list(`${unit}.d`).flatMap((name) => (name.endsWith('.conf') ? `${unit}.d/${name}` : [])),
  ]).find((path) => /^[^#\n]*quota[-_]backend[-_]bytes/im.test(read(path) ?? ''));
  if (withOwnQuota === undefined)
    return { ETCD_QUOTA_BACKEND_BYTES: String((quotaGib ?? DEFAULT_ETCD_QUOTA_GIB) * GIBIBYTE) };
  if (quotaGib === undefined) return {};
  throw new Error(
    `Cannot apply "director.etcdQuotaGib": the image sets its own quota in "${withOwnQuota}"; remove one of the two`,
  );
}
