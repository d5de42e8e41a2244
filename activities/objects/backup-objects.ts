/** Reads the objects to restore from a backup's API server. The same backup and scope always give the same list. */
import { hash } from 'node:crypto';
import { ZonewrightError } from '../../domain/errors.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import { disarm, whyNotIsolated } from '../../domain/objects/isolation.ts';
import { apiGroupOf, kindOf, nameOf, type ClusterObject } from '../../domain/objects/object.ts';
import { inRestoreOrder } from '../../domain/objects/order.ts';
import type { RestoreScope } from '../../domain/plans/etcd/restore-objects.ts';
import { portableFormOf } from '../../domain/objects/portable.ts';
import { isActiveReplicaSet, needsItsReplicaSets } from '../../domain/objects/selection.ts';
import { objectListOf, objectListText } from '../../domain/objects/summary.ts';
import {
  createCollectionClient,
  type CollectionClient,
  type ResourceType,
} from '../cloud/kubernetes/collections.ts';
import { httpStatusOfKubernetesError } from '../cloud/kubernetes/errors.ts';
import { withBackupApiServer, type BackupToServe } from '../etcd/backup-api-server.ts';
import { reportProgress } from '../etcd/progress.ts';
import type { BackupAccess } from '../zone-access.ts';
import { visitObjects } from './inventory.ts';
import { mapImagesOfObject } from '../../domain/registry-map.ts';
import { valueAt } from '../../domain/unknown-values.ts';

/** An object of the backup that is worth restoring. */
export interface Candidate {
  readonly name: string;
  readonly type: ResourceType;
  /** The object as the backup has it. */
  readonly original: ClusterObject;
  /** The object as the zone should have it. */
  readonly wanted: ClusterObject;
  /** The candidates of one batch do not depend on each other. */
  readonly batch: number;
}

export interface BackupObjects {
  /** In the order of their restore. */
  readonly candidates: readonly Candidate[];
  /** SHA-256 of the candidates' names. */
  readonly listing: string;
  readonly skipped: readonly { readonly name: string; readonly reason: string }[];
  readonly unreadable: readonly string[];
}

export interface BackupObjectsInput extends BackupToServe {
  readonly scope: RestoreScope;
}

/** Reads the objects into memory. The backup's API server has stopped by the time they are returned. */
export const loadBackupObjects = (
  backups: BackupAccess,
  { scope, ...backup }: BackupObjectsInput,
  signal: AbortSignal,
): Promise<BackupObjects> =>
  withBackupApiServer(backups, backup, signal, (kubernetes) => {
    reportProgress("reading the backup's objects");
    return readBackupObjects(createCollectionClient(kubernetes, signal), scope).catch((error: unknown) => {
      if (httpStatusOfKubernetesError(error) === undefined) throw error;
      // A backup does not change, so another attempt would fail too: for example on a Secret with an unknown key.
      throw new ZonewrightError('GateFailed', `Cannot read the backup's objects: ${reasonOf(error)}`);
    });
  });

/** @throws {ZonewrightError} `InvalidInput` if the backup does not have the namespace */
export async function readBackupObjects(api: CollectionClient, scope: RestoreScope): Promise<BackupObjects> {
  const { namespace, isolated } = scope;
  const { objects, skipped, types, namespaces, unreadable } = await selectObjects(api, scope);
  if (namespace !== undefined && !namespaces.includes(namespace))
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot restore namespace "${namespace}": the backup has only ${objectListText(objectListOf(namespaces))}`,
    );
  const typeOfKind = new Map(types.map((type) => [kindOf(type), type]));
  const candidates = inRestoreOrder(objects).flatMap((originals, batch) =>
    originals.map((original): Candidate => ({
      name: nameOf(original),
      type: typeOfKind.get(kindOf(original)) as ResourceType,
      original,
      wanted: mapImagesOfObject(
        isolated ? disarm(portableFormOf(original)) : portableFormOf(original),
        scope.mapRegistry,
      ),
      batch,
    })),
  );
  const listing = hash('sha256', candidates.map(({ name }) => name).join('\n'));
  return { candidates, listing, skipped, unreadable };
}

async function selectObjects(api: CollectionClient, scope: RestoreScope) {
  const objects: ClusterObject[] = [];
  const skipped: { name: string; reason: string }[] = [];
  const replicaSets: { object: ClusterObject; whyNot: string }[] = [];
  const select = (object: ClusterObject, whyNot: string | undefined): void => {
    const reason = whyNot ?? whyNotInScope(object, scope);
    if (reason === undefined) objects.push(object);
    else skipped.push({ name: nameOf(object), reason });
  };
  const inventory = await visitObjects(api, {
    namespace: scope.namespace,
    visit: (object, whyNot) => {
      if (whyNot !== undefined && isActiveReplicaSet(object)) replicaSets.push({ object, whyNot });
      else if (!isVolumeOfOtherNamespace(object, scope)) select(object, whyNot);
    },
  });
  const paused = new Set(objects.filter(needsItsReplicaSets).map(({ metadata }) => metadata.uid));
  for (const { object, whyNot } of replicaSets)
    select(object, object.metadata.ownerReferences?.some(({ uid }) => paused.has(uid)) ? undefined : whyNot);
  return { ...inventory, objects, skipped };
}

const isVolumeOfOtherNamespace = (object: ClusterObject, { namespace }: RestoreScope): boolean =>
  namespace !== undefined &&
  kindOf(object) === 'PersistentVolume' &&
  valueAt(object, 'spec.claimRef.namespace') !== namespace;

function whyNotInScope(object: ClusterObject, { isOtherZone, isolated }: RestoreScope): string | undefined {
  const isStorage = kindOf(object) === 'PersistentVolume' || isVolumeSnapshot(object);
  if (isStorage && (isOtherZone || isolated)) return 'their storage belongs to the source zone';
  return isolated ? whyNotIsolated(object) : undefined;
}

/** A restored VolumeSnapshot would take a new snapshot, and deleting its content would delete the source's. */
const isVolumeSnapshot = (object: ClusterObject): boolean =>
  apiGroupOf(object).endsWith('snapshot.storage.k8s.io') && !object.kind.endsWith('Class');
