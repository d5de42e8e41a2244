import type { KubernetesObject } from '../kubernetes/initial-resources.ts';

const SERVERS = { 'k8s-app': 'kube-dns' };
/** An unprivileged port, so CoreDNS needs no capabilities. */
const targetPort = 1053;

/** The Service that pods use for DNS. The CoreDNS on a pod's own node answers it. */
export const dnsService = (clusterIP: string): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name: 'kube-dns', namespace: 'kube-system', labels: SERVERS },
  spec: {
    clusterIP,
    internalTrafficPolicy: 'Local',
    selector: SERVERS,
    ports: [
      { name: 'dns', port: 53, targetPort, protocol: 'UDP' },
      { name: 'dns-tcp', port: 53, targetPort, protocol: 'TCP' },
    ],
  },
});
