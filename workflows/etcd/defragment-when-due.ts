import { isCancellation, log, ParentClosePolicy, startChild, TemporalFailure } from '@temporalio/workflow';
import { isDueForDefragmentation } from '../../domain/etcd/upkeep.ts';
import { reasonOf } from '../../domain/failures/failure.ts';
import type { InputOf, StartInput } from '../../domain/operations.ts';
import { isStartedBySchedule } from '../../domain/operations/definition.ts';
import { etcdMaintenanceId } from '../../domain/plans/etcd/maintain-etcd.ts';
import { inspectEtcdUsage } from './inspect-usage.ts';

/**
 * After a scheduled backup, starts MaintainEtcd if that is due, and does not wait for it. The check comes first so that
 * most backups never touch the zone lock. It never fails the backup.
 */
export async function defragmentEtcdWhenDue({
  actor,
  environment,
  zone,
  bucket,
}: Pick<InputOf<'MaintainEtcd'>, 'actor' | 'environment' | 'zone' | 'bucket'>): Promise<void> {
  if (!isStartedBySchedule(actor)) return;
  try {
    const [due, alsoDue] = (await inspectEtcdUsage({ zone })).filter(isDueForDefragmentation);
    if (due === undefined) return;
    const input: StartInput<'MaintainEtcd'> = {
      actor,
      environment,
      zone,
      bucket,
      task: 'defrag',
      ...(alsoDue === undefined ? { cluster: due.cluster } : {}),
      reason: 'etcd has much free space in its database file',
      // Waiting for the lock would hold up the operations queued behind this one. The next backup tries again.
      whenHeld: 'refuse',
    };
    await startChild('MaintainEtcd', {
      workflowId: etcdMaintenanceId(zone, 'defrag'),
      args: [input],
      parentClosePolicy: ParentClosePolicy.ABANDON,
    });
  } catch (error) {
    if (!(error instanceof TemporalFailure) || isCancellation(error)) throw error;
    log.info('etcd is not defragmented after this backup', { zone, reason: reasonOf(error) });
  }
}
