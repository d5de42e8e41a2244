/**
 * Changes `network.routes` and the published keys of `awsRoles`, as part of UpdateZone.
 *
 * 1. Delete what an interrupted update left unfinished.
 * 2. Create the new attachments, peering connections and keys, which can take minutes. Undo: delete them.
 * 3. Commit point: delete the old routes, then create the new ones, since a table has one route per destination.
 * 4. Delete the attachments, peering connections and keys that are no longer wanted.
 */
import type { Kind } from '../../domain/resources/index.ts';
import type { ManifestEntry } from '../../domain/zone/state/zone-manifest.ts';
import { incompleteRollbackFailure } from '../runtime/ending.ts';
import type { Operation } from '../runtime/operation.ts';
import { readPlanSection } from '../runtime/plan.ts';
import { applyPlan } from '../runtime/steps.ts';
import { runUndos } from '../runtime/undo.ts';
import { createManifestEditor, type ManifestEditor } from '../shared/zone-manifest.ts';
import { undoEntryForManifestResource } from '../shared/resources.ts';

const isRoute = ({ kind }: { readonly kind: Kind }): boolean => kind === 'route';
const isNotRoute = ({ kind }: { readonly kind: Kind }): boolean => kind !== 'route';

export async function updateOutsideAccess(
  operation: Operation,
  place: { readonly bucket: string; readonly zone: string },
): Promise<void> {
  const { unfinished, create, remove, uses } = await readPlanSection(operation, 'UpdateZone', 'outside');
  const ledger = createManifestEditor(operation, place, create);
  await ledger.hold();
  await deleteResources(operation, ledger, place.zone, unfinished);
  const refs = await applyPlan(operation, create.filter(isNotRoute), {
    ledger,
    refs: new Map(Object.entries(uses)),
  });
  await operation.passCommitPoint(
    'routes and published keys have begun to change ("zonewright zone update" continues)',
    async () => {
      await deleteResources(operation, ledger, place.zone, remove.filter(isRoute));
      await applyPlan(operation, create.filter(isRoute), { ledger, refs });
      // Commit before an abort takes effect. A rollback would leave neither the old routes nor the new routes.
      operation.commit('the zone has its new routes');
    },
  );
  await deleteResources(operation, ledger, place.zone, remove.filter(isNotRoute));
}

const LAYERS: Partial<Record<Kind, number>> = { route: 2, subnet: 0 };

async function deleteResources(
  operation: Operation,
  manifest: ManifestEditor,
  zone: string,
  entries: readonly ManifestEntry[],
): Promise<void> {
  if (entries.length === 0) return;
  // Recorded as unfinished first, so that an update back to the old file does not rely on a deleted resource.
  await Promise.all(
    entries.map(({ step, kind, owner, plan }) => manifest.begin({ step, kind, owner, plan })),
  );
  const undos = entries.map((entry) => undoEntryForManifestResource(entry, LAYERS[entry.kind] ?? 1, zone));
  const stuck = await runUndos(undos, operation);
  if (stuck.length > 0) throw incompleteRollbackFailure(operation, stuck, []);
  await manifest.forget(entries.map(({ step }) => step));
}
