/** Hands a service's HorizontalPodAutoscaler from one generation to the next. */
import { SERVICE_LABEL } from '../../../domain/discovery/values.ts';
import { MANAGED_BY_LABEL, statefulSetName } from '../../../domain/services/kubernetes/objects.ts';
import type { AppliedObjects } from './applied-objects.ts';
import type { ObjectWithContent } from './bundles.ts';
import { autoscalerOf } from '../../../domain/services/spec/deployment.ts';
import type { ServiceObjects } from '../../../domain/resources/service-objects.ts';

/** An autoscaler cannot be paused, but does nothing while its target does not exist. */
const PAUSED = '-paused-for-a-roll';

export const isPausedTarget = (name: string): boolean => name.endsWith(PAUSED);

export async function setAutoscalerPaused(
  objects: AppliedObjects,
  from: ServiceObjects | undefined,
  isPaused: boolean,
): Promise<void> {
  const autoscaler = autoscalerOf(from);
  const live = autoscaler && (await objects.read(autoscaler));
  const target = live?.spec?.['scaleTargetRef'] as { readonly name: string } | undefined;
  if (!autoscaler || !target) return;
  const name = target.name.replace(PAUSED, '') + (isPaused ? PAUSED : '');
  await objects.api.patch(autoscaler, { spec: { scaleTargetRef: { name } } });
}

export function targeting(
  autoscaler: ObjectWithContent,
  service: string,
  generation: number,
): ObjectWithContent {
  const { metadata, spec } = autoscaler.content;
  const scaleTargetRef = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    name: statefulSetName(service, generation),
  };
  const labels = { ...(metadata['labels'] as object), ...MANAGED_BY_LABEL, [SERVICE_LABEL]: service };
  return {
    ...autoscaler,
    content: {
      ...autoscaler.content,
      metadata: { ...metadata, labels },
      spec: { ...(spec as object), scaleTargetRef },
    },
  };
}
