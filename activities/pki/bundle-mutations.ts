/** Delivers the contents of services' manifests to a zone's borders. They may be secret, and so bypass Temporal. */
import { Context } from '@temporalio/activity';
import { ZonewrightError } from '../../domain/errors.ts';
import { parse } from '../../domain/input/parse.ts';
import { serviceName } from '../../domain/services/spec/attributes.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import { asActivity } from '../runtime/failures.ts';
import type { StoreSettings } from '../store/document-handler.ts';
import { deliverToBorders } from './backup-key-mutations.ts';
import { bundleKey, bundlesDeliveryId } from '../../domain/services/spec/deployment.ts';
import { openBundle } from '../cloud/store/bundles.ts';
import { deliveryName } from '../../domain/applications/release.ts';
import { completeBundle, type Completion } from './bundle-placeholders.ts';

interface Delivery {
  readonly zone: string;
  /** The name of the application. */
  readonly service: string;
  readonly purpose: 'plan' | 'release';
  readonly wanted: string;
}

export const bundleMutations = (
  clients: Pick<WorkerAwsClients, 's3' | 'kms'>,
  { bucket }: StoreSettings,
) => ({
  'manifests.complete': asActivity('keep the Secrets of a chart', (completion: Completion) =>
    completeBundle(clients, bucket, completion),
  ),

  'manifests.deliver': asActivity(
    'deliver the manifests',
    async ({ zone, service, purpose, wanted }: Delivery): Promise<void> => {
      const signal = Context.current().cancellationSignal;
      const text = await openBundle(clients, bucket, wanted, signal);
      if (text === undefined)
        throw new ZonewrightError(
          'InvalidInput',
          `Cannot read the manifests of "${service}": the zone store has no "${bundleKey(wanted)}"; apply their file again`,
        );
      const name = parse(serviceName, service, 'the service');
      const id = bundlesDeliveryId(deliveryName(name, purpose === 'plan' ? 'plan' : 'release'));
      await deliverToBorders(clients, bucket, zone, { id, text: JSON.stringify([text]) }, signal);
    },
  ),
});
