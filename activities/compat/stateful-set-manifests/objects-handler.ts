import type { PlanOf, RefOf } from '../../../domain/resources/index.ts';
import { findObject } from '../../../domain/services/spec/deployment.ts';
import type { ResourceHandler } from '../../runtime/handler-types.ts';
import { AppliedObjects, appliedOf } from './applied-objects.ts';
import { setAutoscalerPaused } from './autoscaler.ts';
import { readBundle, type ManifestsAccess, type ObjectWithContent } from './bundles.ts';
import { enterNamespace, leaveNamespace } from './namespace.ts';
import { isJob } from '../../../domain/applications/bundle.ts';
import { markerOf } from '../../application/markers.ts';

type Plan = PlanOf<'service-objects'>;

/** On the service's namespace marker: the operation that began this stage last. */
const annotationOf = ({ stage }: Plan): string => `zonewright.dev/${stage}-applied-by`;
const stepOf = ({ service, stage }: Plan, operation = ''): string => `${operation} ${service} ${stage}`;
const namespaceOf = ({ wanted, former }: Plan): string => (wanted ?? former)?.namespace ?? '';

/** Applies the objects of a service's manifests, and pauses its autoscaler. `manifests.settle` finishes the change. */
export const serviceObjectsHandler = (
  access: ManifestsAccess,
): ResourceHandler<Plan, RefOf<'service-objects'>> => ({
  async describe(plan, { owner, signal }) {
    const marker = await new AppliedObjects(access.kubernetes, signal, plan.service).read(
      markerOf(plan.service),
    );
    if (marker?.metadata.annotations?.[annotationOf(plan)] !== owner.operation) return [];
    return [{ ref: { id: namespaceOf(plan) }, owned: true, attempt: 0, mismatch: [] }];
  },

  async create(plan, { owner, signal }) {
    const objects = new AppliedObjects(access.kubernetes, signal, plan.service);
    await enterNamespace(objects, namespaceOf(plan), { [annotationOf(plan)]: owner.operation });
    return { id: namespaceOf(plan) };
  },

  async complete(ref, plan, { owner, signal }) {
    const objects = new AppliedObjects(access.kubernetes, signal, plan.service);
    await setAutoscalerPaused(objects, plan.former, true);
    for (const object of await readBundle(access, plan.service, plan.wanted))
      if (await isDue(objects, object, plan)) await objects.apply(object, stepOf(plan, owner.operation));
    return ref;
  },

  async remove(_ref, plan, { owner, signal }) {
    if (!plan) return;
    const { service, stage, wanted, former } = plan;
    const objects = new AppliedObjects(access.kubernetes, signal, service);
    const contents = await readBundle(access, service, former);
    for (const object of wanted?.objects.toReversed() ?? []) {
      const { change } = appliedOf(await objects.read(object));
      const isMine = change?.by === stepOf(plan, owner?.operation);
      const before = findObject({ objects: contents }, object);
      // An undo does not run an earlier Job again, and deletes nothing that was there before.
      if (before && isMine && !isJob(object)) await objects.apply(before);
      if (!before && stage === 'start')
        await objects.release(isMine && change.created ? object : { ...object, keep: true });
    }
    if (stage === 'start') await setAutoscalerPaused(objects, former, false);
    if (stage === 'start' && !former) await leaveNamespace(objects, namespaceOf(plan));
    else
      await objects.api.patch(markerOf(service), {
        metadata: { annotations: { [annotationOf(plan)]: null } },
      });
  },

  leftovers: 'with its parent',
});

async function isDue(
  objects: AppliedObjects,
  object: ObjectWithContent,
  { stage, former }: Plan,
): Promise<boolean> {
  if (object.role === 'service') return stage === 'traffic' || (await objects.read(object)) === undefined;
  if (object.role === 'autoscaler' || stage === 'traffic') return false;
  // An unchanged Job has run, even if Kubernetes has since deleted it.
  return !isJob(object) || findObject(former, object)?.digest !== object.digest;
}
