/** Reads a zone's initial Kubernetes resources, which the client rendered and uploaded to the zone store. */
import type { S3Client } from '@aws-sdk/client-s3';
import { Context } from '@temporalio/activity';
import { hash } from 'node:crypto';
import { ZonewrightError } from '../../../domain/errors.ts';
import { parseRenderedResources } from '../../../domain/store/migrations/rendered-resources.ts';
import {
  MAX_RENDERED_RESOURCES_BYTES,
  renderedResourcesKey,
  type KubernetesObject,
} from '../../../domain/zone/kubernetes/initial-resources.ts';
import type { RenderedManifestOrChart, ApplyStage } from '../../../domain/zone/kubernetes/resource-stages.ts';
import { readObject } from './objects.ts';

/** @throws {ZonewrightError} `GateFailed` if the document is missing or its digest differs from the plan */
export async function readRenderedResources(
  s3: S3Client,
  bucket: string,
  digest: string,
): Promise<RenderedManifestOrChart> {
  const name = { bucket, key: renderedResourcesKey(digest) };
  const found = await readObject(
    s3,
    name,
    Context.current().cancellationSignal,
    MAX_RENDERED_RESOURCES_BYTES,
  );
  if (found === undefined || hash('sha256', found.text) !== digest) {
    const why = found === undefined ? 'it no longer exists' : 'its content differs from the plan';
    throw new ZonewrightError('GateFailed', `Cannot use "${bucket}/${name.key}": ${why}`);
  }
  return parseRenderedResources(found.text);
}

/** Identifies one stage (a batch of Kubernetes objects) in S3. Workflow histories hold this instead of the objects. */
export interface KubernetesObjectBatchRef {
  readonly bucket: string;
  readonly digest: string;
  readonly stage: number;
}

export interface KubernetesObjectToApply {
  readonly object: KubernetesObject;
  /** Names the object and its source in messages: `Role "scraper" (roles.yaml, line 12)`. */
  readonly label: string;
  /** If `object` is a placeholder for an encrypted object: the index of the real one in the encrypted list. */
  readonly sealedAt?: number | undefined;
}

interface LoadedStage {
  readonly action: ApplyStage['action'];
  readonly namespace: string;
  readonly objects: readonly KubernetesObjectToApply[];
  readonly awaited: readonly KubernetesObjectToApply[];
}

export async function readKubernetesObjectBatch(
  s3: S3Client,
  { bucket, digest, stage }: KubernetesObjectBatchRef,
): Promise<LoadedStage> {
  const { namespace, objects, origins, stages, sealed } = await readRenderedResources(s3, bucket, digest);
  const found = stages[stage];
  if (found === undefined)
    throw new ZonewrightError(
      'GateFailed',
      `Cannot use the rendered Kubernetes resources in "${bucket}/${renderedResourcesKey(digest)}": the file has no stage ${stage}`,
    );
  const sealedPositions = new Map(sealed?.objects.map((at, position) => [at, position]));
  const load = (at: number): KubernetesObjectToApply => {
    const object = objects[at] as KubernetesObject;
    const label = `${object.kind} "${object.metadata.name}" (${origins[at]})`;
    return { object, label, sealedAt: sealedPositions.get(at) };
  };
  return {
    action: found.action,
    namespace,
    objects: found.objects.map(load),
    awaited: found.awaited.map(load),
  };
}
