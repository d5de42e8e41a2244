import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { gunzipSync } from 'node:zlib';
import { NotYet } from '../../domain/errors.ts';
import { refOf, type KubernetesObject, type ObjectRef } from '../../domain/zone/initial-resources.ts';
import { becomesReady } from '../../domain/zone/readiness.ts';
import type { KubernetesAccess } from '../cloud/kubernetes.ts';
import { fromKubernetesError } from '../cloud/kubernetes-errors.ts';
import { objectsApi } from '../cloud/objects-api.ts';
import { readStage, type StageRef } from '../cloud/rendered-resources.ts';
import { asActivity } from '../frame/failures.ts';

export interface ObjectsApplied {
  /** Of objects that name none. */
  readonly namespace: string;
  /** Each as JSON, compressed, in Base64: see `resources.page`. */
  readonly objects: readonly string[];
}

/** @param s3 with the border's role, which may read the resources of its own zone */
export const storedResourceActs = (access: KubernetesAccess, s3: S3Client) => ({
  /** Runs one stage, object by object; again is the same as once. Returns how many objects `resources.ready` has to wait for. */
  'resources.apply': asActivity('apply objects', async (ref: StageRef): Promise<{ awaited: number }> => {
    const { action, namespace, objects, awaited } = await readStage(s3, ref);
    const api = objectsApi(access, Context.current().cancellationSignal);
    for (const { object, label } of objects) {
      try {
        if (action !== 'delete') await api[action](object, namespace);
        else if (!(await api.remove(refOf(object, namespace))))
          throw new NotYet('it is still terminating', 1_000);
      } catch (error) {
        if (error instanceof NotYet)
          throw new NotYet(`Cannot ${action} ${label} yet: ${error.message}`, error.nextDelayMs);
        throw fromKubernetesError(`${action} ${label}`, error) ?? error;
      }
    }
    return { awaited: awaited.length };
  }),
});

export const initialResourceActs = (access: KubernetesAccess) => ({
  /** For plans without stages. Applies objects, one after the other; again is the same as once. Returns those that take a while to be ready. */
  'objects.apply': asActivity(
    'apply objects',
    async ({ namespace, objects }: ObjectsApplied): Promise<readonly ObjectRef[]> => {
      const api = objectsApi(access, Context.current().cancellationSignal);
      const refs: ObjectRef[] = [];
      for (const packed of objects) {
        const object = JSON.parse(gunzipSync(Buffer.from(packed, 'base64')).toString()) as KubernetesObject;
        refs.push(await api.apply(object, namespace));
      }
      return refs.filter(becomesReady);
    },
  ),
});
