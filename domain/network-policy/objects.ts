/** The fields of Kubernetes objects that decide which connections a NetworkPolicy allows. */
import { z } from 'zod';

const labels = z.record(z.string(), z.string()).default({});

const selectorSchema = z.object({
  matchLabels: labels,
  matchExpressions: z
    .array(z.object({ key: z.string(), operator: z.string(), values: z.array(z.string()).default([]) }))
    .default([]),
});
export type LabelSelector = z.output<typeof selectorSchema>;
type Labels = z.output<typeof labels>;

const protocol = z.enum(['TCP', 'UDP', 'SCTP']).default('TCP');

const peerSchema = z.object({
  podSelector: selectorSchema.optional(),
  namespaceSelector: selectorSchema.optional(),
  ipBlock: z.object({ cidr: z.string(), except: z.array(z.string()).default([]) }).optional(),
});
export type PolicyPeer = z.output<typeof peerSchema>;

const portSchema = z.object({
  protocol,
  port: z.union([z.int(), z.string()]).optional(),
  endPort: z.int().optional(),
});
export type PolicyPort = z.output<typeof portSchema>;

const peers = z.array(peerSchema).default([]);
const ports = z.array(portSchema).default([]);

/** A NetworkPolicy as the API server returns it, which always has `policyTypes`. */
export const networkPolicySchema = z
  .object({
    metadata: z.object({ namespace: z.string(), name: z.string() }),
    spec: z.object({
      podSelector: selectorSchema.prefault({}),
      policyTypes: z.array(z.string()).default([]),
      ingress: z.array(z.object({ from: peers, ports })).default([]),
      egress: z.array(z.object({ to: peers, ports })).default([]),
    }),
  })
  .transform(({ metadata, spec: { podSelector, policyTypes, ingress, egress } }) => ({
    ...metadata,
    podSelector,
    // A direction is undefined if the policy does not restrict it. An empty list of rules allows nothing.
    ingress: policyTypes.includes('Ingress')
      ? ingress.map((rule) => ({ peers: rule.from, ports: rule.ports }))
      : undefined,
    egress: policyTypes.includes('Egress')
      ? egress.map((rule) => ({ peers: rule.to, ports: rule.ports }))
      : undefined,
  }));
export type NetworkPolicy = z.output<typeof networkPolicySchema>;

const ipv4 = z.ipv4();
const containers = z
  .array(
    z.object({
      ports: z.array(z.object({ name: z.string().optional(), containerPort: z.int(), protocol })).default([]),
    }),
  )
  .default([]);

/** A pod, reduced to what policies select by, because every node keeps all pods of the zone in memory. */
export const policyPodSchema = z
  .object({
    metadata: z.object({ namespace: z.string(), uid: z.string().optional(), labels }),
    spec: z.object({ hostNetwork: z.boolean().default(false), containers, initContainers: containers }),
    status: z.object({ phase: z.string().optional(), podIP: z.string().optional() }).default({}),
  })
  .transform(({ metadata, spec, status: { phase, podIP } }) => {
    // A pod that has ended still shows its address, which another pod may have by now.
    const hasEnded = phase === 'Succeeded' || phase === 'Failed';
    return {
      ...metadata,
      address: spec.hostNetwork || hasEnded ? undefined : ipv4.safeParse(podIP).data,
      namedPorts: [...spec.containers, ...spec.initContainers]
        .flatMap((container) => container.ports)
        .filter(({ name }) => name !== undefined),
    };
  });
export type PolicyPod = z.output<typeof policyPodSchema>;

/** An address that this node has given to a pod. */
export interface AssignedAddress {
  readonly uid: string;
  readonly address: string;
}

/** Corrects the pods' addresses. A pod's status lags: it can lack the address, or show an address that another pod has now. */
export function withAssignedAddresses(
  pods: readonly PolicyPod[],
  assigned: readonly AssignedAddress[],
): PolicyPod[] {
  const byPod = Map.groupBy(assigned, ({ uid }) => uid);
  const taken = new Set(assigned.map(({ address }) => address));
  return pods.flatMap((pod) => {
    const own = byPod.get(pod.uid ?? '');
    if (own !== undefined) return own.map(({ address }) => ({ ...pod, address }));
    return taken.has(pod.address ?? '') ? [] : [pod];
  });
}

export const policyNamespaceSchema = z
  .object({ metadata: z.object({ name: z.string(), labels }) })
  .transform(({ metadata }) => metadata);
export type PolicyNamespace = z.output<typeof policyNamespaceSchema>;

/** Evaluates a label selector: https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/ */
export function selectorMatches({ matchLabels, matchExpressions }: LabelSelector, given: Labels): boolean {
  const valueOf = (key: string): string | undefined => (Object.hasOwn(given, key) ? given[key] : undefined);
  return (
    Object.entries(matchLabels).every(([key, value]) => valueOf(key) === value) &&
    matchExpressions.every(({ key, operator, values }) => {
      const value = valueOf(key);
      const isListed = value !== undefined && values.includes(value);
      if (operator === 'In') return isListed;
      if (operator === 'NotIn') return !isListed;
      if (operator === 'Exists') return value !== undefined;
      return operator === 'DoesNotExist' && value === undefined;
    })
  );
}
