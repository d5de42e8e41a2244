import { InvalidInput } from '../../domain/errors.ts';
import { DEFAULT_ETCD_QUOTA_GIB } from '../../domain/etcd/quota.ts';
import { GIBIBYTE, whyQuotaIsTooSmall } from '../../domain/etcd/upkeep.ts';
import type { ZoneSpec } from '../../domain/zone/spec/spec.ts';
import type { ZoneManifest } from '../../domain/zone/state/zone-manifest.ts';
import { imageWithoutEtcdQuotaProblem } from '../../domain/compat/outdated-images.ts';
import { withAws } from '../../connections/aws.ts';
import type { RequestDependencies } from '../sources.ts';
import { describeImageTags } from '../../connections/ec2-readers.ts';

/**
 * Checks the etcd quota of an updated zone file.
 *
 * @param imageId the image that new directors will boot
 * @throws {InvalidInput} if the image cannot apply the quota, or etcd has outgrown a lowered quota
 */
export async function assertEtcdQuotaApplies(
  { context, temporal }: RequestDependencies,
  { zone, spec: before }: ZoneManifest,
  { spec, imageId }: { readonly spec: ZoneSpec; readonly imageId: string },
  file: string,
): Promise<void> {
  const value = spec.director.etcdQuotaGib;
  const refuse = (expected: string) =>
    new InvalidInput(file, [{ path: 'director.etcdQuotaGib', value, expected }]);
  if (value !== undefined) {
    const images = await withAws(context, (aws) => describeImageTags(aws, [imageId]));
    const problem = imageWithoutEtcdQuotaProblem(imageId, images.get(imageId) ?? {});
    if (problem !== undefined) throw refuse(problem);
  }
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
