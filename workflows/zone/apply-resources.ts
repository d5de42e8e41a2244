/** Applies the zone file's `resources` through the zone's border, for CreateZone and UpdateZone. There is no undo. */
import { MINUTE } from '../../domain/durations.ts';
import type { RenderedResources } from '../../domain/zone/kubernetes/initial-resources.ts';
import { stageCountOf } from '../../domain/store/migrations/rendered-resources.ts';
import type { Operation } from '../runtime/operation.ts';

/** Applies rendered manifests and charts in order, and waits until each is ready. */
export async function applyResources(
  operation: Operation,
  { zone, bucket }: { readonly zone: string; readonly bucket: string },
  resources: readonly RenderedResources[],
): Promise<void> {
  for (const rendered of resources) {
    const { name, digest } = rendered;
    const until = { what: `${name} to be ready`, giveUpMs: 20 * MINUTE, progressMs: 5 * MINUTE, zone };
    const applyStages = async (): Promise<void> => {
      for (let stage = 0; stage < stageCountOf(rendered); stage++) {
        const ref = { bucket, digest, stage };
        const { awaited } = await operation.mutate['resources.apply'](ref, `applying ${name}`, zone);
        if (awaited > 0) await operation.waitFor['resources.ready'](ref, until);
      }
    };
    await operation.asStep(`resources/${name}`, applyStages, `applying ${name}`);
  }
}
