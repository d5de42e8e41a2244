/**
 * The additional steps for services from Kubernetes manifests that run as StatefulSets. Their handler is in
 * `activities/compat/stateful-set-manifests/`.
 */
import type { ServiceDescription } from '../../domain/services/state/description.ts';
import type { PlannedStep } from '../../domain/plan.ts';
import type { PlanOf } from '../../domain/resources/index.ts';
import type { ServiceChange } from '../../domain/plans/service/change.ts';
import type { Operation } from '../runtime/operation.ts';
import { applyPlan } from '../runtime/steps.ts';
import { serviceWaitOptions } from '../service/waits.ts';
import { findObject } from '../../domain/services/spec/deployment.ts';
import { serviceObjectsSchema } from '../../domain/resources/service-objects.ts';

type ObjectsPlan = PlanOf<'service-objects'>;

export const involvesManifests = ({ spec, former }: ServiceChange): boolean =>
  (spec.from ?? former) !== undefined;

const objectsOf = ({ service, spec, former }: ServiceChange): Omit<ObjectsPlan, 'stage'> => ({
  service,
  ...(spec.from && { wanted: serviceObjectsSchema.parse(spec.from) }),
  ...(former && { former }),
});

const objectsStep = (plan: ServiceChange, stage: ObjectsPlan['stage']): PlannedStep => ({
  step: `services/${plan.service}/objects/${stage}`,
  kind: 'service-objects',
  name: `${plan.zone}-${plan.service}`,
  summary: `applying the Kubernetes ${stage === 'start' ? 'objects' : 'Services'} of ${plan.service}`,
  plan: { ...objectsOf(plan), stage },
});

/** Sends the manifests to the borders, and has the API server validate them. It changes nothing in the cluster. */
export async function deliverAndValidateManifests(operation: Operation, plan: ServiceChange): Promise<void> {
  const {
    zone,
    service,
    spec: { from },
    former,
  } = plan;
  const { zone: _onBorder, ...options } = serviceWaitOptions(
    plan,
    `a "pki" Temporal worker to deliver the manifests of ${service}`,
  );
  await operation.waitFor['manifests.deliver'](
    { zone, service, wanted: from?.bundle, former: former?.bundle },
    options,
  );
  if (from)
    await operation.read['manifests.check'](
      { service, from },
      `validating the manifests of ${service}`,
      zone,
    );
}

/** Applies what the new pods need. Returns the service's state after its autoscaler has been paused. */
export async function applyServiceObjects(
  operation: Operation,
  plan: ServiceChange,
): Promise<ServiceDescription> {
  const { zone, service } = plan;
  await applyPlan(operation, [objectsStep(plan, 'start')]);
  return operation.read['service.look']({ service }, `describing ${service}`, zone);
}

/** The step that changes the Services that select the pods, if any has changed. */
export const kubernetesServiceSteps = (plan: ServiceChange): PlannedStep[] =>
  plan.spec.from?.objects.some(
    (one) => one.role === 'service' && findObject(plan.former, one)?.digest !== one.digest,
  )
    ? [objectsStep(plan, 'traffic')]
    : [];

export const settleServiceObjects = (
  operation: Operation,
  plan: ServiceChange,
  generation: number,
): Promise<void> =>
  operation.mutate['manifests.settle'](
    { ...objectsOf(plan), generation },
    `finishing the Kubernetes objects of ${plan.service}`,
    plan.zone,
  );
