import { Context } from '@temporalio/activity';
import type { PlanSources } from '../../domain/plans/planners.ts';
import { readRecoverySource } from '../../connections/backups/recovery-source.ts';
import { MAX_ZONES } from '../../domain/zone/layout/addresses.ts';
import { zoneName } from '../../domain/zone/spec/zone-names.ts';
import { manifestKey } from '../../domain/zone/state/zone-manifest.ts';
import { describeImageTags } from '../../connections/ec2-readers.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { s3BackupStore } from '../cloud/store/backups.ts';
import { readManifest } from '../cloud/store/zone-manifests.ts';
import { readRecoverySet } from '../cloud/store/recovery-sets.ts';

const signalOf = (): AbortSignal => Context.current().cancellationSignal;

/** What the planners of RecoverZone and RecoveryDrill read. */
export const recoveryPlanSources = (
  { s3, ec2 }: Pick<WorkerAwsClients, 's3' | 'ec2'>,
  bucket: string,
): Pick<PlanSources, 'recoverySource' | 'zones' | 'imageTags'> => ({
  recoverySource: (name) => {
    const recoverySet = (folder: string) => readRecoverySet(s3, { bucket, folder }, signalOf());
    return readRecoverySource({ ...s3BackupStore(s3, bucket, signalOf()), recoverySet }, name, Date.now());
  },
  zones: async () => {
    const keys = Array.from({ length: MAX_ZONES }, (_, number) => manifestKey(zoneName(number)));
    const found = await Promise.all(keys.map((key) => readManifest(s3, { bucket, key }, signalOf())));
    return found.flatMap((one) => one?.manifest ?? []);
  },
  imageTags: async (imageId) => (await describeImageTags({ ec2 }, [imageId], signalOf())).get(imageId),
});
