import { isDeepStrictEqual } from 'node:util';
import { isBackupKey } from '../../domain/etcd/backup.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import type { WorkerAwsClients } from '../cloud/aws/clients.ts';
import {
  attemptThatWroteObject,
  deleteS3ObjectVersion,
  ownsObject,
  putObject,
  readObject,
} from '../cloud/store/objects.ts';
import { listObjectsInSweepScope } from '../cloud/store/owned-objects.ts';
import { toLeftoverResource } from '../cloud/aws/tags.ts';
import type { ResourceHandler } from '../runtime/handler-types.ts';

/** Tells resource handlers which bucket to search for leftover objects, when there is no plan that names it. */
export interface StoreSettings {
  /** Name of the zone store's S3 bucket. */
  readonly bucket: string;
}

/** Handler for JSON documents in the zone store. The object's metadata identifies the step that wrote it. */
export const storeDocumentHandler = (
  { s3 }: Pick<WorkerAwsClients, 's3'>,
  { bucket }: StoreSettings,
): ResourceHandler<PlanOf<'store-document'>, RefOf<'store-document'>> => ({
  async describe(plan, { owner, signal }) {
    const object = await readObject(s3, plan, signal);
    if (!object) return [];
    return [
      {
        ref: { id: plan.key, versionId: object.versionId },
        owned: ownsObject(owner, object),
        attempt: attemptThatWroteObject(object),
        mismatch: hasContent(object.text, plan.content) ? [] : ['its content differs from the plan'],
      },
    ];
  },

  async create(plan, { tags, signal }) {
    const text = JSON.stringify(plan.content);
    const { versionId } = await putObject(s3, plan, text, { ifNew: true }, { tags, signal });
    return { id: plan.key, versionId };
  },

  async remove(ref, plan, { signal }) {
    await deleteS3ObjectVersion(s3, { bucket: plan?.bucket ?? bucket, key: ref.id }, ref.versionId, signal);
  },

  async leftovers(scope, { signal }) {
    const prefix = 'zone' in scope ? `zones/${scope.zone}/` : 'zones/';
    const isDocument = (key: string) => key.endsWith('.json') && !isBackupKey(key);
    const mine = await listObjectsInSweepScope(s3, bucket, prefix, isDocument, scope, signal);
    return mine.map(({ key, versionId, tags }) => toLeftoverResource({ id: key, versionId }, tags));
  },
});

function hasContent(text: string, content: unknown): boolean {
  try {
    return isDeepStrictEqual(JSON.parse(text), JSON.parse(JSON.stringify(content)));
  } catch {
    return false;
  }
}
