/**
 * A release deletes objects only at its commit, which no check follows. Before the last check, it therefore takes away a
 * Service's endpoints, an Ingress's paths and the requests of a Deployment's pods. That shows whether the routes work without them, and an undo takes it back.
 */
import { mapAt } from '../../domain/applications/references.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import { listInstancePods, setPodsDeregistered } from '../service/instance-pods.ts';
import { requireOutOfServices } from '../service/kubernetes-services.ts';
import { valueAt } from '../../domain/unknown-values.ts';
import type { ApplicationCluster, LiveObject } from './cluster.ts';
import type { Snapshots } from './snapshots.ts';

/** No pod has this label. */
const LABEL = 'zonewright.dev/service-is-being-deleted';

export async function withdrawObjects(
  cluster: ApplicationCluster,
  snapshots: Snapshots,
  objects: readonly ObjectRef[],
): Promise<void> {
  for (const ref of objects) {
    const live = await cluster.read(ref);
    const spec = live && withdrawnSpecOf(live);
    if (spec === undefined) continue;
    await snapshots.save({ ref, before: live, movesTraffic: true });
    await cluster.api.patch(ref, { spec });
  }
}

/** @throws {NotYet} until the pods are out of their Services */
export async function withdrawPods(
  { clients }: ApplicationCluster,
  service: string,
  operation: string,
): Promise<void> {
  const pods = (await listInstancePods(clients, service)).filter(({ isLeaving }) => !isLeaving);
  const registered = pods.filter(({ isWithdrawn }) => !isWithdrawn);
  await setPodsDeregistered(clients, registered, operation);
  requireOutOfServices(pods);
}

function withdrawnSpecOf(live: LiveObject): object | undefined {
  if (live.kind === 'Service')
    return valueAt(live, 'spec.selector') === undefined ? undefined : { selector: { [LABEL]: 'true' } };
  // The hosts stay, so that no other namespace can take them meanwhile.
  const rules = [valueAt(live, 'spec.rules') ?? {}].flat().map((rule) => ({ host: valueAt(rule, 'host') }));
  return { rules, defaultBackend: null };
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
