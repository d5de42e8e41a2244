import type { CoreV1Api, V1ObjectMeta, V1PersistentVolume } from '@kubernetes/client-node';
import { RECREATABLE_ANNOTATION } from '../../../domain/zone/kubernetes/cluster-resources.ts';

const isDeclared = (metadata?: V1ObjectMeta): boolean =>
  metadata?.annotations?.[RECREATABLE_ANNOTATION] === 'true';

/** Namespace and name of the claim that a volume is bound to. */
export const boundPvcName = ({ spec }: V1PersistentVolume): string | undefined =>
  spec?.claimRef && `${spec.claimRef.namespace}/${spec.claimRef.name}`;

/** Lists the volumes whose data is annotated as recreatable, on the volume itself or on its claim. */
export async function listVolumesWithRecreatableData(core: CoreV1Api): Promise<V1PersistentVolume[]> {
  const [volumes, claims] = await Promise.all([
    core.listPersistentVolume(),
    core.listPersistentVolumeClaimForAllNamespaces(),
  ]);
  const declared = new Set(
    claims.items
      .filter(({ metadata }) => isDeclared(metadata))
      .map(({ metadata }) => `${metadata?.namespace}/${metadata?.name}`),
  );
  return volumes.items.filter(
    (volume) => isDeclared(volume.metadata) || declared.has(boundPvcName(volume) ?? ''),
  );
}
