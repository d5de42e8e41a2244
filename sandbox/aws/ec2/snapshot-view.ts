/**
 * Implements DescribeSnapshots.
 * https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeSnapshots.html
 */
import {
  AwsError,
  parseDescribeFilters,
  parseListParameter,
  type AwsResponse,
  type AwsCall,
} from '../proxy/call.ts';
import type { SimulatedAccount } from '../proxy/world.ts';
import type { XmlObject } from '../proxy/xml.ts';
import { matchesFilter, matchesOwnerFilter, paginatedResponse, tagsXml } from './describe-helpers.ts';
import { ROOT_VOLUME_GIB, type StoredSnapshot } from './images.ts';

export const snapshotState = (snapshot: StoredSnapshot): string =>
  snapshot.completeAt > Date.now() ? 'pending' : 'completed';

export function describeSnapshots(world: SimulatedAccount, call: AwsCall): AwsResponse {
  const ids = parseListParameter(call.params, 'SnapshotId');
  for (const id of ids) {
    if (world.images.snapshot(id) === undefined)
      throw new AwsError('InvalidSnapshot.NotFound', `The snapshot '${id}' does not exist.`);
  }
  const owners = parseListParameter(call.params, 'Owner');
  const filters = parseDescribeFilters(call.params);
  const found = world.images.snapshots.filter(
    (snapshot) =>
      (ids.length === 0 || ids.includes(snapshot.id)) &&
      matchesOwnerFilter(world, snapshot.ownerId, owners) &&
      filters.every((filter) => matchesFilter(filter, filterAttributes(snapshot), snapshot.tags)),
  );
  return paginatedResponse(
    call,
    'snapshotSet',
    found.map((snapshot) => snapshotXml(snapshot)),
  );
}

function filterAttributes(snapshot: StoredSnapshot): Readonly<Record<string, string>> {
  return {
    'snapshot-id': snapshot.id,
    'volume-id': snapshot.volumeId,
    description: snapshot.description,
    status: snapshotState(snapshot),
    'owner-id': snapshot.ownerId,
    encrypted: String(snapshot.encrypted),
    'volume-size': ROOT_VOLUME_GIB,
    'start-time': snapshot.startTime,
  };
}

export function snapshotXml(snapshot: StoredSnapshot): XmlObject {
  return {
    snapshotId: snapshot.id,
    volumeId: snapshot.volumeId,
    status: snapshotState(snapshot),
    startTime: snapshot.startTime,
    progress: snapshotState(snapshot) === 'completed' ? '100%' : '50%',
    ownerId: snapshot.ownerId,
    volumeSize: ROOT_VOLUME_GIB,
    description: snapshot.description,
    storageTier: 'standard',
    encrypted: String(snapshot.encrypted),
    ...(snapshot.kmsKeyId === undefined ? {} : { kmsKeyId: snapshot.kmsKeyId }),
    tagSet: tagsXml(snapshot.tags),
  };
}
