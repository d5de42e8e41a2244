import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { NotYet } from '../../domain/errors.ts';
import { parseExactJson } from '../../domain/input/exact-json.ts';
import type { KubernetesObject } from '../../domain/zone/kubernetes/initial-resources.ts';
import {
  replacementsFor,
  secretValuesOf,
  withReplacedValues,
  type KeptValues,
  type ValueReplacement,
} from '../../domain/zone/kubernetes/kept-values.ts';
import type { KubernetesAccess } from '../cloud/kubernetes/client.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import {
  createKubernetesObjectClient,
  type KubernetesObjectClient,
} from '../cloud/kubernetes/objects-api.ts';
import {
  readKubernetesObjectBatch,
  type KubernetesObjectBatchRef,
} from '../cloud/store/rendered-resources.ts';
import { asActivity } from '../runtime/failures.ts';
import type { ZoneConnectionSettings } from '../zone-access.ts';
import { installObjects } from '../cloud/kubernetes/installer.ts';

/** Returns the Secrets among the initial resources. @throws {NotYet} until a pki worker has delivered them */
async function sealedObjects(
  read: ZoneConnectionSettings['resourceSecrets'],
  digest: string,
): Promise<KubernetesObject[]> {
  const text = await read?.(digest);
  if (text === undefined)
    throw new NotYet(
      'waiting for the "pki" Temporal worker to deliver the Kubernetes Secrets to the border',
      2_000,
    );
  return parseExactJson(text) as KubernetesObject[];
}

/** Reads the cluster's values for those that the chart would have looked up. */
async function readKeptValues(
  api: KubernetesObjectClient,
  sealed: readonly object[],
): Promise<ValueReplacement[]> {
  const { keptValues = [] } = (sealed.at(-1) ?? {}) as Partial<KeptValues>;
  const secrets = new Map(
    keptValues.map(({ namespace, name }) => [`${namespace}/${name}`, { namespace, name }]),
  );
  const live = await Promise.all(
    [...secrets.values()].map((name) =>
      undefinedIf404(api.read({ apiVersion: 'v1', kind: 'Secret', ...name })),
    ),
  );
  return replacementsFor(keptValues, secretValuesOf(live.filter(Boolean) as KubernetesObject[], ''));
}

/**
 * The activity that applies a zone's initial Kubernetes resources, which it reads from the zone store.
 *
 * @param s3 client with the border's IAM role, which can read its own zone's initial resources
 */
export const storedResourceMutations = (
  access: KubernetesAccess,
  s3: S3Client,
  resourceSecrets?: ZoneConnectionSettings['resourceSecrets'],
) => ({
  /** Applies one stage of the initial resources. Idempotent. Returns how many objects `resources.ready` awaits. */
  'resources.apply': asActivity(
    'apply objects',
    async (ref: KubernetesObjectBatchRef): Promise<{ awaited: number }> => {
      const { action, namespace, objects, awaited } = await readKubernetesObjectBatch(s3, ref);
      const api = createKubernetesObjectClient(access, Context.current().cancellationSignal);
      const needsSecrets = action !== 'delete' && objects.some(({ sealedAt }) => sealedAt !== undefined);
      const sealed = needsSecrets ? await sealedObjects(resourceSecrets, ref.digest) : [];
      const kept = await readKeptValues(api, sealed);
      const whole = objects.map(({ object, label, sealedAt }) => ({
        object:
          sealedAt === undefined
            ? object
            : withReplacedValues(sealed[sealedAt] as KubernetesObject, namespace, kept),
        label,
        namespace,
        isSecret: sealedAt !== undefined,
      }));
      await installObjects(
        api,
        action,
        action === 'delete' ? objects.map((one) => ({ ...one, namespace })) : whole,
      );
      return { awaited: awaited.length };
    },
  ),
});
