/**
 * Says in which namespace a service from Kubernetes manifests runs. Pods elsewhere cannot join the service by copying its
 * labels. The marker is a headless Service in `default`, because kubelets and borders may read that kind, and backups hold
 * it.
 */
import { SERVICE_LABEL } from '../../discovery/values.ts';
import { MANAGED_BY_LABEL, SERVICES_NAMESPACE } from './objects.ts';

export const NAMESPACE_LABEL = 'zonewright.dev/namespace';

/** On the marker of a service that is a Deployment: the name of that Deployment, and its committed version. */
export const DEPLOYMENT_ANNOTATION = 'zonewright.dev/deployment';
export const VERSION_ANNOTATION = 'zonewright.dev/version';

export const namespaceMarkerRef = (
  service: string,
): { readonly name: string; readonly namespace: string } => ({
  name: `zonewright-namespace-${service}`,
  namespace: SERVICES_NAMESPACE,
});

export const namespaceMarker = (service: string, namespace: string) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: {
    ...namespaceMarkerRef(service),
    labels: { ...MANAGED_BY_LABEL, [NAMESPACE_LABEL]: namespace },
  },
  spec: { clusterIP: 'None' },
});

interface Labelled {
  readonly metadata?: {
    readonly name?: string;
    readonly namespace?: string | undefined;
    readonly labels?: Readonly<Record<string, string>>;
  };
}

export const markedNamespace = (marker: Labelled | undefined): string =>
  marker?.metadata?.labels?.[NAMESPACE_LABEL] ?? SERVICES_NAMESPACE;

/** Whether a pod is in the namespace of the service whose label it has. */
export function isInServiceNamespace({ metadata }: Labelled, markers: readonly Labelled[]): boolean {
  const { name } = namespaceMarkerRef(metadata?.labels?.[SERVICE_LABEL] ?? '');
  return metadata?.namespace === markedNamespace(markers.find((one) => one.metadata?.name === name));
}
