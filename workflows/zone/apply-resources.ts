/** Applies the zone file's `resources` through the zone's border, for CreateZone and UpdateZone. There is no undo. */
import { MINUTE } from '../../domain/durations.ts';
import type { RenderedResources } from '../../domain/zone/kubernetes/initial-resources.ts';
import { applyInline } from '../compat/inline-resources.ts';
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
