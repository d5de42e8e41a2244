/**
 * A release deletes a Service only at its commit, which no check follows. Before the last check, it therefore takes the
 * Service's endpoints away, which shows whether a route still needs them, and which an undo takes back.
 */
import { mapAt, valueAt } from '../../domain/applications/references.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { ApplicationCluster } from './cluster.ts';
import type { Snapshots } from './snapshots.ts';

/** No pod has this label. */
const LABEL = 'zonewright.dev/service-is-being-deleted';

export async function withdrawServices(
  cluster: ApplicationCluster,
  snapshots: Snapshots,
  services: readonly ObjectRef[],
): Promise<void> {
  for (const ref of services) {
    const live = await cluster.read(ref);
    if (live === undefined || valueAt(live, 'spec.selector') === undefined) continue;
    await snapshots.save({ ref, before: live, movesTraffic: true });
    await cluster.api.patch(ref, { spec: { selector: { [LABEL]: 'true' } } });
  }
}

/** For the objects that the commit has not deleted after all. */
export async function readmitServices(
  cluster: ApplicationCluster,
  objects: readonly ObjectRef[],
): Promise<void> {
  for (const ref of objects.filter(({ apiVersion, kind }) => apiVersion === 'v1' && kind === 'Service'))
    if (LABEL in mapAt(await cluster.read(ref), 'spec.selector'))
      await cluster.api.patch(ref, { spec: { selector: { [LABEL]: null } } });
}
