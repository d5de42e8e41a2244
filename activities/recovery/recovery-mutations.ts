import { Context } from '@temporalio/activity';
import { updateRetentionRecord } from '../../connections/backups/catalogue.ts';
import { withBackupPinned } from '../../domain/etcd/retention-record.ts';
import { servicesKey, serializeServicesSpec } from '../../domain/services/spec/spec.ts';
import { withOAuth2ClientVersions } from '../../domain/services/state/registrations.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { s3BackupStore, type BackupName } from '../cloud/store/backups.ts';
import { planStore, readPlan } from '../cloud/store/plans.ts';
import { readActiveZoneState } from '../cloud/store/services.ts';
import { asActivity } from '../runtime/failures.ts';
import { withTemporaryPinRemoved } from '../../domain/etcd/findings.ts';

interface OperationPin extends BackupName {
  readonly operation: string;
}

const signalOf = (): AbortSignal => Context.current().cancellationSignal;

export const recoveryMutations = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
  /** Pins a backup in an operation's name, unless it is already pinned. */
  'recovery.pin': asActivity(
    'pin the backup',
    async ({
      bucket,
      zone,
      backup,
      operation,
      at,
      reason,
    }: OperationPin & { readonly at: string; readonly reason?: string }) => {
      const pin = { actor: operation, reason: reason ?? 'a zone is being built from it', at };
      await updateRetentionRecord(s3BackupStore(s3, bucket, signalOf()), zone, (record) =>
        record.pins[backup] === undefined ? withBackupPinned(record, backup, pin) : record,
      );
    },
  ),

  /** Removes the operation's own pin, and leaves any other. */
  'recovery.unpin': asActivity(
    'unpin the backup',
    async ({ bucket, zone, backup, operation }: OperationPin) => {
      await updateRetentionRecord(s3BackupStore(s3, bucket, signalOf()), zone, (record) =>
        record.pins[backup]?.actor === operation ? withTemporaryPinRemoved(record, backup) : record,
      );
    },
  ),

  /** Stores the services of an operation's plan as those of its new zone. Returns their hash, for `ApplyServices`. */
  'recovery.services': asActivity(
    'store the services of the backup',
    async ({
      bucket,
      operation,
    }: {
      readonly bucket: string;
      readonly operation: string;
    }): Promise<string> => {
      const store = planStore(s3, bucket);
      const { outline, services } = await readPlan<'RecoverZone' | 'RecoveryDrill'>(
        store,
        operation,
        signalOf(),
      );
      const zoneState = await readActiveZoneState(s3, { bucket, zone: outline.zone }, signalOf());
      const { digest, text } = serializeServicesSpec(withOAuth2ClientVersions(zoneState, services));
      await store.write(servicesKey(digest), text, signalOf());
      return digest;
    },
  ),
});
