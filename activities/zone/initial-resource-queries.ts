import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { notReadyReason } from '../../domain/zone/kubernetes/readiness.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { createKubernetesObjectClient } from '../cloud/kubernetes/objects-api.ts';
import {
  readKubernetesObjectBatch,
  type KubernetesObjectBatchRef,
} from '../cloud/store/rendered-resources.ts';
import { asActivity } from '../runtime/failures.ts';
import { unreadyObjects } from '../cloud/kubernetes/installer.ts';

const DELAY_MS = 2_000;

export const storedResourceQueries = (access: KubernetesAccess, s3: WorkerAwsClients['s3']) => ({
  /** Waits until a stage's objects are ready. Fails as soon as one of its jobs or pods has failed. */
  'resources.ready': asActivity('check objects', async (ref: KubernetesObjectBatchRef) => {
    const { namespace, awaited } = await readKubernetesObjectBatch(s3, ref);
    const missing = await unreadyObjects(
      access,
      awaited.map((one) => ({ ...one, namespace })),
    );
    if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`.slice(0, 1_000), DELAY_MS);
    return { ready: awaited.length };
  }),
});

export const kubernetesObjectQueries = (access: KubernetesAccess) => ({
  /** Waits until all these objects are ready, and reports which are not and why. */
  'objects.ready': asActivity(
    'check objects',
    async ({ objects }: { readonly objects: readonly ObjectRef[] }) => {
      const api = createKubernetesObjectClient(access, Context.current().cancellationSignal);
      const results = await Promise.all(
        objects.map(async (ref) => {
          const because = notReadyReason(ref, await undefinedIf404(api.read(ref)));
          return because === undefined ? [] : [`${ref.kind} ${ref.name}: ${because}`];
        }),
      );
      const missing = results.flat();
      if (missing.length > 0) throw new NotYet(`waiting for ${missing.join('; ')}`.slice(0, 1_000), DELAY_MS);
      return { ready: objects.length };
    },
  ),
});
