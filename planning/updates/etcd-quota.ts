import { InvalidInput } from '../../domain/errors.ts';
import { DEFAULT_ETCD_QUOTA_GIB } from '../../domain/etcd/quota.ts';
import { GIBIBYTE, whyQuotaIsTooSmall } from '../../domain/etcd/upkeep.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import type { RequestDependencies } from '../sources.ts';

/**
 * Checks the etcd quota of an updated zone file.
 *
 * @throws {InvalidInput} if etcd has outgrown a lowered quota
 */
export async function assertEtcdQuotaApplies(
  { temporal }: RequestDependencies,
  { zone, spec: before }: ZoneManifest,
  spec: ZoneSpec,
  file: string,
): Promise<void> {
  const value = spec.director.etcdQuotaGib;
  const refuse = (expected: string) =>
    new InvalidInput(file, [{ path: 'director.etcdQuotaGib', value, expected }]);
  const quotaGib = value ?? DEFAULT_ETCD_QUOTA_GIB;
  if (quotaGib >= (before.director.etcdQuotaGib ?? DEFAULT_ETCD_QUOTA_GIB)) return;
  // Imported here, because it loads the Temporal client, which most plans do not need.
  const { queryEtcdUsage } = await import('../etcd/usage.ts');
  for (const usage of await queryEtcdUsage(await temporal(), zone)) {
    const problem = whyQuotaIsTooSmall(usage, quotaGib * GIBIBYTE);
    if (problem !== undefined)
      throw refuse(
        `more than ${quotaGib}: ${problem}; "zonewright etcd defrag ${zone} --force" may shrink it`,
      );
  }
}
