/** Reads the records of attached clusters from the zone store. */
import type { AwsClients } from '../../connections/aws.ts';
import { listObjects, readDocument } from '../../connections/zone-store.ts';
import {
  ATTACHED_CLUSTERS_PREFIX,
  attachedClusterKey,
  attachedClusterSchema,
  isAttachedClusterName,
  type AttachedCluster,
} from '../../domain/attached-cluster.ts';
import { skipUnreadable } from '../../connections/state/unreadable.ts';
import type { OnUnreadable } from '../../domain/store/formats.ts';

type S3 = Pick<AwsClients, 's3'>;

/** Reads the record of an attached or detached cluster. A zone's name costs no request. */
export const readClusterRecord = async (
  aws: S3,
  bucket: string,
  name: string,
): Promise<AttachedCluster | undefined> =>
  isAttachedClusterName(name)
    ? readDocument(aws, { bucket, key: attachedClusterKey(name) }, attachedClusterSchema, 'attached cluster')
    : undefined;

/** Lists the clusters that are attached now, by name. Without `onUnreadable`, an unreadable record fails the listing. */
export const listAttachedClusters = async (
  aws: S3,
  bucket: string,
  onUnreadable?: OnUnreadable,
): Promise<AttachedCluster[]> =>
  (await listClusterRecords(aws, bucket, onUnreadable)).filter(({ state }) => state === 'attached');

/** Like `listAttachedClusters`, with the detached ones. */
export async function listClusterRecords(
  aws: S3,
  bucket: string,
  onUnreadable?: OnUnreadable,
): Promise<AttachedCluster[]> {
  const objects = await listObjects(aws, bucket, ATTACHED_CLUSTERS_PREFIX);
  const names = objects.map(({ key }) => key.slice(ATTACHED_CLUSTERS_PREFIX.length, -'.json'.length));
  const records = await Promise.all(
    names.map((name) => skipUnreadable(readClusterRecord(aws, bucket, name), onUnreadable)),
  );
  return records.flatMap((record) => record ?? []);
}
