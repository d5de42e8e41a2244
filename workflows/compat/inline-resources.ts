/** Borders of release 0.2.0 cannot read initial resources from the zone store, so they get them in activity payloads. */
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { Operation } from '../runtime/operation.ts';

/** Applies a set of Kubernetes objects page by page. Returns the objects whose readiness must be waited for. */
export async function applyInline(
  operation: Operation,
  { zone, bucket, name, digest }: { zone: string; bucket: string; name: string; digest: string },
): Promise<ObjectRef[]> {
  const awaited: ObjectRef[] = [];
  for (let from: number | undefined = 0; from !== undefined;) {
    const page: { namespace: string; objects: readonly string[]; next?: number } = await operation.read[
      'resources.page'
    ]({ bucket, digest, from }, `reading ${name}`);
    const { next, ...objects } = page;
    awaited.push(...(await operation.mutate['objects.apply'](objects, `applying ${name}`, zone)));
    from = next;
  }
  return awaited;
}
