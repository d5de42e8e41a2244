/** The product's side of the model: what a backup's run, a health check and the commands `pin`, `unpin` and `acknowledge` do with the bucket. */
import { expireBackups, readAssessment, recordAssessment } from '../../../connections/backups/assessment.ts';
import { withBackupPinned, withBackupUnpinned } from '../../../domain/etcd/retention-record.ts';
import { withAcknowledged, withAcknowledgedByPin } from '../../../domain/etcd/acknowledgement.ts';

/** Returns the problems that the run reports. */
export async function endRun(bucket, zone, proven, remove) {
  return (await expireBackups(bucket, { zone, proven, now: bucket.now }, remove)).assessment.problems;
}

export const assess = (bucket, zone, keyIds) => readAssessment(bucket, { zone, keyIds, now: bucket.now });

export const unpin = (bucket, zone, backup) =>
  recordAssessment(bucket, { zone, now: bucket.now }, ({ record }) =>
    withBackupUnpinned(withAcknowledgedByPin(record, backup), backup),
  );

export const pin = (bucket, zone, backup) =>
  recordAssessment(bucket, { zone, now: bucket.now }, ({ record }) =>
    withBackupPinned(withAcknowledgedByPin(record, backup), backup, {
      actor: 'alice',
      reason: '',
      at: new Date(bucket.now).toISOString(),
    }),
  );

export const acknowledge = (bucket, zone, backup, answer) =>
  recordAssessment(bucket, { zone, now: bucket.now }, (assessment) =>
    withAcknowledged(assessment, { zone, backup }, answer),
  );
