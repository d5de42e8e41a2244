import { Context } from '@temporalio/activity';
import { manifestKey } from '../../domain/zone/state/manifest.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { readManifest } from '../cloud/store/manifests.ts';
import { asActivity } from '../runtime/failures.ts';

interface DrillZone {
  readonly bucket: string;
  readonly zone: string;
  /** The id of the drill. */
  readonly operation: string;
}

export const recoveryQueries = ({ s3 }: Pick<WorkerAwsClients, 's3'>) => ({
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
