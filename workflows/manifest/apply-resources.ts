/** Applies the zone file's `resources` through the zone's border, for CreateZone and UpdateZone. There is no undo. */
import { MINUTE } from '../../domain/durations.ts';
import type { ObjectRef, RenderedResources } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { Operation } from '../runtime/operation.ts';

/** Applies rendered manifests and charts in order, and waits until each is ready. */
export async function applyResources(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  resources: readonly RenderedResources[],
): Promise<void> {
  for (const { name, digest, stages } of resources) {
    const until = { what: `${name} to be ready`, giveUpMs: 20 * MINUTE, progressMs: 5 * MINUTE, zone };
    const byReference = async (count: number) => {
      for (let stage = 0; stage < count; stage++) {
        const ref = { bucket, digest, stage };
        const { awaited } = await operation.mutate['resources.apply'](ref, `applying ${name}`, zone);
        if (awaited > 0) await operation.waitFor['resources.ready'](ref, until);
      }
    };
    // Passes the objects in activity payloads, for borders that run release 0.2.0 and for that release's histories.
    const inline = async () => {
      const objects = await applyInline(operation, { zone, bucket, name, digest });
      if (objects.length > 0) await operation.waitFor['objects.ready']({ objects }, until);
    };
    const body = stages === undefined ? inline : () => byReference(stages);
    await operation.asStep(`resources/${name}`, body, `applying ${name}`);
  }
}

/** Applies a set of Kubernetes objects page by page. Returns the objects whose readiness must be waited for. */
async function applyInline(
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
