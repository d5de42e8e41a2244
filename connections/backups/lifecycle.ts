/** Finds the lifecycle rules of a bucket that would delete an attached cluster's backups. */
import {
  GetBucketLifecycleConfigurationCommand,
  type LifecycleRule,
  type S3Client,
} from '@aws-sdk/client-s3';
import { isAttachedClusterName } from '../../domain/attached-cluster.ts';
import { backupsPrefix } from '../../domain/etcd/backup.ts';
import { printable } from '../../domain/text/printable.ts';
import { splitBucketFolder } from './bucket-folder.ts';

const TIMEOUT_MS = 5_000;

/**
 * Returns a warning about the rules that expire current objects among the backups. The permission to read the rules is
 * optional, and not every store has the call, so a failure gives no warning. `aws setup` sets the rules of a zone store.
 *
 * @param bucket its name, or `bucket/folder`
 */
export async function expiryRuleWarnings(s3: S3Client, bucket: string, cluster: string): Promise<string[]> {
  if (!isAttachedClusterName(cluster)) return [];
  const { name, folder } = splitBucketFolder(bucket);
  const backups = folder + backupsPrefix(cluster);
  const { Rules = [] } = await s3
    .send(new GetBucketLifecycleConfigurationCommand({ Bucket: name }), {
      abortSignal: AbortSignal.timeout(TIMEOUT_MS),
    })
    .catch(() => ({ Rules: [] }));
  const rules = Rules.filter((rule) => expiresObjectsIn(rule, backups)).map(ruleText);
  if (rules.length === 0) return [];
  const more = rules.length > 1 ? `, and ${rules.length - 1} more` : '';
  return [
    `bucket "${name}" has a lifecycle rule that expires the backups of ${cluster}, also pinned ones: ${rules[0]}${more}. Exclude "${backups}" from the bucket's rules, and leave the deletion to retention`,
  ];
}

function expiresObjectsIn({ Status, Expiration, Filter, Prefix }: LifecycleRule, folder: string): boolean {
  const prefix = Filter?.And?.Prefix || Filter?.Prefix || Prefix || '';
  // The objects of an attached cluster's backups have no tags.
  const needsTag = Boolean(Filter?.Tag?.Key || Filter?.And?.Tags?.length);
  return (
    Status === 'Enabled' &&
    Boolean(Expiration?.Days || Expiration?.Date) &&
    !needsTag &&
    (folder.startsWith(prefix) || prefix.startsWith(folder))
  );
}

function ruleText({ ID, Expiration: { Days, Date: date } = {} }: LifecycleRule): string {
  const when = Days
    ? `after ${Days} ${Days === 1 ? 'day' : 'days'}`
    : `from ${date?.toISOString().slice(0, 10)}`;
  return ID ? `"${printable(ID)}", ${when}` : when;
}
