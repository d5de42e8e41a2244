/** The connections that the zone itself needs, which no NetworkPolicy can block. */
import { SERVICE_LABEL } from '../discovery/values.ts';
import { SERVICES_NAMESPACE } from '../services/kubernetes/objects.ts';
import { PROBE_POD_LABELS } from '../zone/kubernetes/pods.ts';
import { CLUSTER_DNS_LABELS } from '../zone/layout/cluster-dns.ts';
import { networkPolicySchema, type NetworkPolicy } from './objects.ts';

/**
 * Returns the zone's own traffic in the form of policies. Unlike real ones, they only allow: they isolate no pod.
 *
 * @param machineCidrs the address ranges of the zone's machines
 */
export function zoneTrafficPolicies(machineCidrs: readonly string[]): NetworkPolicy[] {
  const fromMachines = [{ from: machineCidrs.map((cidr) => ({ ipBlock: { cidr } })) }];
  const clusterDns = {
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'kube-system' } },
    podSelector: { matchLabels: CLUSTER_DNS_LABELS },
  };
  const policy = (name: string, spec: object): NetworkPolicy =>
    networkPolicySchema.parse({
      metadata: { namespace: SERVICES_NAMESPACE, name },
      spec: { policyTypes: ['Ingress', 'Egress'], ingress: fromMachines, ...spec },
    });
  return [
    // Routers and their health checks, the checks of a roll, and Prometheus.
    policy('built-in:services', {
      podSelector: { matchExpressions: [{ key: SERVICE_LABEL, operator: 'Exists' }] },
    }),
    // Without this, a default-deny policy would keep every worker node from joining or being replaced.
    policy('built-in:test-pod', {
      podSelector: { matchLabels: PROBE_POD_LABELS },
      egress: [{ to: [clusterDns] }],
    }),
  ];
}
