/** Finds the backup that a new zone is built from, and describes it in the plan. */
import { withAws } from '../../connections/aws.ts';
import type { ZonewrightContext } from '../../connections/contexts.ts';
import { readDocument } from '../../connections/zone-store.ts';
import { formatDuration } from '../../domain/durations.ts';
import { skippedChecksText } from '../../domain/etcd/proof.ts';
import { recoverySetKey, recoverySetSchema } from '../../domain/backups/recovery-set.ts';
import type { RecoveryOutline } from '../../domain/plans/recovery/recover.ts';
import { readRecoverySource } from '../../connections/backups/recovery-source.ts';
import type { RecoverySource, RecoverySourceName } from '../../domain/recovery/source.ts';
import { backupStoreOf, LATEST_BACKUP_ALIAS, chooseBackupToRead } from './backups.ts';
import { imagePlanLines } from '../../domain/recovery/service-images.ts';

/** @param name its `backup` can also be a unique part of a name, or `latest` */
export const findRecoverySource = (
  context: ZonewrightContext,
  { backup: selector = LATEST_BACKUP_ALIAS, ...name }: RecoverySourceName,
): Promise<RecoverySource> =>
  withAws(context, async (aws) => {
    const { bucket } = context.store;
    const { backup } = (await chooseBackupToRead(context, name.zone, selector)).backup;
    const recoverySet = (folder: string) =>
      readDocument(aws, { bucket, key: recoverySetKey(folder) }, recoverySetSchema, 'recovery set');
    return readRecoverySource(
      { ...backupStoreOf(aws, bucket), recoverySet },
      { ...name, backup },
      Date.now(),
    );
  });

/** The section of a plan that says what comes back from the backup. */
export function recoveryPlanLines(
  { sourceZone, services, replacedSecrets, mapRegistry = [] }: RecoveryOutline,
  { backup: { backup, startedAt, state, proofs }, set, manifest, services: specs }: RecoverySource,
  region: string,
): string[] {
  const age = formatDuration(Date.now() - Date.parse(startedAt));
  return [
    `Comes back from ${backup} of ${sourceZone}, ${age} old, Kubernetes ${set.kubernetesVersion}`,
    '  objects   the Kubernetes objects that users created, with ConfigMaps and Secrets; they are restored first',
    `  services  ${services.map(({ service, instances }) => `${service} × ${instances}`).join(', ') || 'none'}`,
    ...imagePlanLines(specs, mapRegistry, region),
    ...(manifest.region === region
      ? []
      : [
          '  note      this plan cannot list the images of other restored workloads; --map-registry applies to them too',
        ]),
    ...(replacedSecrets.length === 0
      ? []
      : [
          `  warning   services get the latest version of ${replacedSecrets.join(', ')}, because the backup's is gone`,
        ]),
    ...(state === 'partly proven'
      ? [`  warning   the backup's proof did not compare: ${skippedChecksText(proofs[0]?.checks ?? [])}`]
      : []),
  ];
}
