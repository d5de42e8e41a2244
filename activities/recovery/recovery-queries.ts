import { Context } from '@temporalio/activity';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifest } from '../cloud/store/zone-manifests.ts';
import { asActivity } from '../runtime/failures.ts';
import {
  findRecoveryDocument,
  manifestOfRecoverySet,
  revisionsOfRecoverySet,
  servicesOfRecoverySet,
} from '../../domain/backups/recovery-set.ts';
import { backupFolder } from '../../domain/etcd/backup.ts';
import {
  servicesRecordKey,
  type Generation,
  type RecordedService,
} from '../../domain/services/state/record.ts';
import { restoredServiceRecord } from '../../domain/services/state/restored.ts';
import { currentRevisions, revisionsKey, type Revision } from '../../domain/services/state/revisions.ts';
import type { BackupName } from '../cloud/store/backups.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';
import { readActiveZoneState, readServiceRevisions } from '../cloud/store/services.ts';
import { isEqualJson } from '../../domain/hash.ts';
import { hasNoDeployment } from '../../domain/services/spec/without-deployment.ts';

interface DrillZone {
  readonly bucket: string;
  readonly zone: string;
  /** The id of the drill. */
  readonly operation: string;
}

interface RestoredServices extends BackupName {
  /** The generations that the restored cluster runs, by service. */
  readonly running: Readonly<Record<string, readonly Generation[]>>;
}

/** Reads the zone's services as of the backup. If the backup lacks a service's record, the current record is used. */
async function readServicesAtBackup(s3: WorkerAwsClients['s3'], { bucket, zone, backup }: BackupName) {
  const signal = Context.current().cancellationSignal;
  const state = await readActiveZoneState(s3, { bucket, zone }, signal);
  const set = await readRecoverySet(s3, { bucket, folder: backupFolder(zone, backup) }, signal);
  const hasRecord = set !== undefined && findRecoveryDocument(set, servicesRecordKey(zone)) !== undefined;
  const revisionsOf = async (service: string): Promise<readonly Revision[]> => {
    if (hasRecord) return revisionsOfRecoverySet(set, service);
    const { stored } = await readServiceRevisions(s3, { bucket, key: revisionsKey(zone, service) }, signal);
    return currentRevisions(state.zoneCreatedAt, stored);
  };
  const atBackup = hasRecord ? servicesOfRecoverySet(set).services : state.recorded;
  return {
    state,
    revisionsOf,
    records: { ...state.recorded, ...atBackup },
    atBackup,
  };
}

export const recoveryQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Lists the services that the zone has now, or had at a backup. */
  'recovery.serviceNames': asActivity('list the services', async (name: BackupName): Promise<string[]> =>
    Object.keys((await readServicesAtBackup(s3, name)).records),
  ),

  /** Returns the records that match a restored cluster, with `null` for a service that it does not run. */
  'recovery.serviceRecords': asActivity(
    'read the services of the backup',
    async ({ running, ...name }: RestoredServices): Promise<Record<string, RecordedService | null>> => {
      const { state, records, atBackup, revisionsOf } = await readServicesAtBackup(s3, name);
      const restored: Record<string, RecordedService | null> = {};
      for (const [service, generations] of Object.entries(running)) {
        // An application without a Deployment has no generations, so only the backup's record tells that it existed.
        if (generations.length === 0 && hasNoDeployment(atBackup[service]?.spec)) {
          restored[service] = atBackup[service] ?? null;
          continue;
        }
        const recorded = generations.length === 0 ? undefined : records[service];
        restored[service] = recorded
          ? restoredServiceRecord(state, {
              service,
              generations,
              recorded,
              revisions: await revisionsOf(service),
            })
          : null;
      }
      return restored;
    },
  ),

  /** Names the entries of the zone file's `resources` that were added or changed after the backup. */
  'recovery.changedResources': asActivity(
    'compare the resources',
    async ({ bucket, zone, backup }: BackupName): Promise<string[]> => {
      const signal = Context.current().cancellationSignal;
      const now =
        (await readManifest(s3, { bucket, key: manifestKey(zone) }, signal))?.manifest.facts?.resources ?? [];
      const set =
        now.length === 0
          ? undefined
          : await readRecoverySet(s3, { bucket, folder: backupFolder(zone, backup) }, signal);
      const then = set ? (manifestOfRecoverySet(set).facts?.resources ?? []) : now;
      return now.filter((one) => !then.some((other) => isEqualJson(one, other))).map(({ name }) => name);
    },
  ),

  /** True if the zone exists, even partly, and is the temporary zone of this drill. */
  'drill.hasZone': asActivity(
    'read the manifest',
    async ({ bucket, zone, operation }: DrillZone): Promise<boolean> => {
      const signal = Context.current().cancellationSignal;
      const { manifest } = (await readManifest(s3, { bucket, key: manifestKey(zone) }, signal)) ?? {};
      return manifest?.facts?.drill?.operation === operation && manifest.state !== 'destroyed';
    },
  ),
});
