/** The marker that tells node agents and queries which Deployment a service is. */
import type { DeploymentName } from '../../domain/applications/release.ts';
import {
  DEPLOYMENT_ANNOTATION,
  namespaceMarker,
  namespaceMarkerRef,
  VERSION_ANNOTATION,
} from '../../domain/services/kubernetes/namespace-marker.ts';
import { SERVICES_NAMESPACE } from '../../domain/services/kubernetes/objects.ts';
import type { ObjectRef } from '../../domain/zone/kubernetes/initial-resources.ts';
import type { ApplicationCluster, LiveObject } from './cluster.ts';

export const markerOf = (service: string): ObjectRef => ({
  apiVersion: 'v1',
  kind: 'Service',
  ...namespaceMarkerRef(service),
});

export const markedDeployment = (marker: LiveObject | undefined): string | undefined =>
  marker?.metadata.annotations?.[DEPLOYMENT_ANNOTATION];

/** The marker outlasts the namespace, so that a Deployment gets traffic again when its namespace is restored. */
export async function markService(
  { api }: ApplicationCluster,
  { service, name, namespace, version }: DeploymentName & { readonly version: string },
): Promise<void> {
  const marker = namespaceMarker(service, namespace);
  const annotations = { [DEPLOYMENT_ANNOTATION]: name, [VERSION_ANNOTATION]: version };
  await api.create({ ...marker, metadata: { ...marker.metadata, annotations } }, SERVICES_NAMESPACE);
  await api.patch(markerOf(service), { metadata: { annotations, ownerReferences: null } });
}
