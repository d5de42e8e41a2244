/** Predicts whether the replacement of a workload's pods interrupts its requests, even if the new version is good. */
import type { AnnouncedOutage } from '../services/health/route-guard.ts';
import type { KubernetesObject } from '../zone/kubernetes/initial-resources.ts';
import { valueAt } from '../unknown-values.ts';
import { mapAt } from './references.ts';
import type { DeploymentChange } from './release.ts';

/**
 * How long the routes may still fail once the pods are ready. Routers reach a pod at once. A program without a readiness
 * probe may still be warming up. The pods that depend on a workload have to connect again, or even to restart.
 */
const RECOVERY_SECONDS = { routed: 5, unprobed: 20, dependents: 60 };

export interface Replacement {
  readonly label: string;
  readonly namespace: string;
  readonly content: KubernetesObject;
  /** The Services that select its pods. */
  readonly services: readonly KubernetesObject[];
  readonly count: number;
  readonly formerCount: number;
  readonly isPublished: boolean;
  /** Set for a Deployment that is a service. */
  readonly change: DeploymentChange | undefined;
}

const listAt = (value: unknown, path: string): unknown[] => [valueAt(value, path) ?? []].flat();

/** @param isBehindIngress whether a route leads straight to its pods */
export function outageOf(one: Replacement, isBehindIngress: boolean): AnnouncedOutage | undefined {
  const { label, namespace, content, count } = one;
  const gap = whyPodsStopFirst(one);
  const unprobed = unprobedPorts(one);
  const startsNoPod = count === 0 || valueAt(content, 'spec.updateStrategy.type') === 'OnDelete';
  if (startsNoPod || (gap === undefined && unprobed === undefined)) return undefined;
  const { routed, dependents } = RECOVERY_SECONDS;
  const afterGap = gap === undefined ? 0 : isBehindIngress || one.isPublished ? routed : dependents;
  const labels = Object.entries(mapAt(content, 'spec.template.metadata.labels'));
  const selected = Object.entries(mapAt(content, 'spec.selector.matchLabels'));
  const selector = (selected.length > 0 ? selected : labels).map((pair) => pair.join('=')).join();
  return {
    label,
    reason: gap ?? 'it has no readiness probe, so its pods get requests before they listen',
    ...(gap !== undefined && { stopsFirst: true }),
    recoverySeconds: Math.max(afterGap, unprobed ? RECOVERY_SECONDS.unprobed : 0),
    ...(unprobed && { unprobed: { namespace, selector, ports: unprobed } }),
  };
}

function whyPodsStopFirst({ content, change, formerCount }: Replacement): string | undefined {
  if (formerCount === 0) return undefined;
  if (content.kind !== 'Deployment') return 'each of its pods stops before the new one starts';
  const isRecreated = valueAt(content, 'spec.strategy.type') === 'Recreate';
  const stopsAll = change !== undefined && change.maxUnavailable >= Math.min(formerCount, change.count);
  return isRecreated || (stopsAll && (change.method !== 'trial' || change.trialSize < change.count))
    ? 'its old pods can all stop before a new one is ready'
    : undefined;
}

/** The ports of pods that are ready as soon as they run, or `undefined` if a probe decides that. */
function unprobedPorts({ content, services }: Replacement): number[] | undefined {
  const containers = listAt(content, 'spec.template.spec.containers');
  const isProbed = (one: unknown): boolean =>
    Boolean(valueAt(one, 'readinessProbe') ?? valueAt(one, 'startupProbe'));
  if (containers.some(isProbed)) return undefined;
  const tcpPortsOf = (one: unknown, path: string): unknown[] =>
    listAt(one, path).filter((port) => (valueAt(port, 'protocol') ?? 'TCP') === 'TCP');
  const declared = containers
    .flatMap((one) => tcpPortsOf(one, 'ports'))
    .map((port) => valueAt(port, 'containerPort'));
  const targeted = services
    .flatMap((one) => tcpPortsOf(one, 'spec.ports'))
    .map((port) => valueAt(port, 'targetPort') ?? valueAt(port, 'port'));
  return [...new Set([...declared, ...targeted].filter((port) => typeof port === 'number'))];
}
