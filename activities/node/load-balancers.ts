/** Takes a node out of the load balancers of Services, which keep sending connections to a cordoned node. */
import type { V1Node } from '@kubernetes/client-node';
import { WORKER_PORT_CLASS } from '../cloud/kubernetes/worker-ports.ts';
import type { KubernetesNodePatch } from '../cloud/kubernetes/nodes.ts';
import type { KubernetesApis } from '../cloud/kubernetes/pods.ts';
import { temporalNow } from '../runtime/clock.ts';

export const EXCLUDED_LABEL = 'node.kubernetes.io/exclude-from-external-load-balancers';
/** When a drain set the label. A label without this annotation is the user's own. */
export const EXCLUDED_AT_ANNOTATION = 'zonewright.dev/excluded-at';

/** The least time that the controller and the load balancer get to drop a target. Neither reports that to Kubernetes. */
const DEREGISTRATION_MS = 60_000;

export interface LoadBalancerWait {
  /** ISO 8601. Absent once that time has passed. */
  readonly until?: string;
  /** True if a load balancer's connections can go only to the node's own pods, which must therefore stay. */
  readonly needsPods: boolean;
  /** The DNS names of the load balancers, by which AWS can be asked about their targets. */
  readonly dnsNames: readonly string[];
}

/** Labels the node if a Service has a load balancer. Returns `undefined` if none has. */
export async function leaveLoadBalancers(
  { core }: KubernetesApis,
  { metadata }: V1Node,
): Promise<LoadBalancerWait | undefined> {
  const { name = '', labels = {}, annotations = {} } = metadata ?? {};
  const isExcluded = EXCLUDED_LABEL in labels;
  const since = isExcluded ? Date.parse(annotations[EXCLUDED_AT_ANNOTATION] ?? '') || 0 : temporalNow();
  const { items } = await core.listServiceForAllNamespaces({ fieldSelector: 'spec.type=LoadBalancer' });
  const balanced = items.filter(
    ({ spec, status }) =>
      spec?.loadBalancerClass !== WORKER_PORT_CLASS && (status?.loadBalancer?.ingress ?? []).length > 0,
  );
  if (balanced.length === 0) return undefined;
  const marks = {
    labels: { [EXCLUDED_LABEL]: 'true' },
    annotations: { [EXCLUDED_AT_ANNOTATION]: new Date(since).toISOString() },
  };
  if (!isExcluded) await core.patchNode({ name, body: { metadata: marks }, fieldManager: 'zonewright' });
  const until = since + DEREGISTRATION_MS;
  const addresses = balanced.flatMap(({ status }) => status?.loadBalancer?.ingress ?? []);
  return {
    ...(temporalNow() < until && { until: new Date(until).toISOString() }),
    needsPods: balanced.some(({ spec }) => spec?.externalTrafficPolicy === 'Local'),
    dnsNames: [...new Set(addresses.flatMap(({ hostname }) => hostname ?? []))],
  };
}

/** The patch that undoes {@link leaveLoadBalancers}. */
export const returnToLoadBalancers = ({ metadata }: V1Node): KubernetesNodePatch =>
  metadata?.annotations?.[EXCLUDED_AT_ANNOTATION] === undefined
    ? {}
    : { labels: { [EXCLUDED_LABEL]: null }, annotations: { [EXCLUDED_AT_ANNOTATION]: null } };
