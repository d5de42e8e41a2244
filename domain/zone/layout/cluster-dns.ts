import type { KubernetesObject } from '../kubernetes/initial-resources.ts';

export const CLUSTER_DNS_LABELS = { 'k8s-app': 'kube-dns' };
/** An unprivileged port, so CoreDNS needs no capabilities. */
const targetPort = 1053;

export const CLUSTER_DNS_NAMESPACE = 'kube-system';
export const CLUSTER_DNS_PORTS = [
  { name: 'dns', port: 53, targetPort, protocol: 'UDP' },
  { name: 'dns-tcp', port: 53, targetPort, protocol: 'TCP' },
] as const;

/** Builds the `kube-dns` Service. Each pod's DNS queries go to the CoreDNS instance on its own node. */
export const kubeDnsService = (clusterIP: string): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'kube-dns', namespace: CLUSTER_DNS_NAMESPACE, labels: CLUSTER_DNS_LABELS },
  spec: {
    clusterIP,
    internalTrafficPolicy: 'Local',
    selector: CLUSTER_DNS_LABELS,
    ports: [...CLUSTER_DNS_PORTS],
  },
});
