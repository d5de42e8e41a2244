import { hash } from 'node:crypto';
import { ZonewrightError } from '../../../domain/errors.ts';
import { parseExactJson } from '../../../domain/input/exact-json.ts';
import type { KubernetesObject } from '../../../domain/zone/kubernetes/initial-resources.ts';
import type { ZoneConnectionSettings } from '../../zone-access.ts';
import { bundlesDeliveryId } from '../../../domain/services/spec/deployment.ts';
import type { ListedObject, ServiceObjects } from '../../../domain/resources/service-objects.ts';
import { mapImagesOfObject } from '../../../domain/registry-map.ts';

export type ManifestsAccess = Pick<ZoneConnectionSettings, 'kubernetes' | 'readDelivered'>;

export interface ObjectWithContent extends ListedObject {
  readonly content: KubernetesObject;
}

/** Reads the contents of a service's objects, which `manifests.deliver` has sent to this border. */
export async function readBundle(
  { readDelivered }: ManifestsAccess,
  service: string,
  from: ServiceObjects | undefined,
): Promise<ObjectWithContent[]> {
  if (from === undefined) return [];
  const texts = JSON.parse((await readDelivered?.(bundlesDeliveryId(service))) ?? '[]') as string[];
  const text = texts.find((one) => hash('sha256', one) === from.bundle);
  if (text === undefined)
    throw new ZonewrightError(
      'GateFailed',
      `Cannot read the manifests of "${service}": the border has not received bundle ${from.bundle}`,
    );
  const { objects } = parseExactJson(text) as { objects: KubernetesObject[] };
  return from.objects.map((listed, at) => {
    const content = objects[at];
    if (content?.kind === listed.kind && content.metadata.name === listed.name)
      return { ...listed, content: mapImagesOfObject(content, from.mapRegistry) };
    throw new ZonewrightError(
      'InvalidInput',
      `Cannot read the manifests of "${service}": bundle ${from.bundle} has no ${listed.kind} "${listed.name}"`,
    );
  });
}
