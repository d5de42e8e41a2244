/**
 * Makes the instances of an unreachable node restart elsewhere as soon as a Deployment's pods would. Kubernetes decides when
 * to evict a pod and where its replacement runs. This controller removes the two things that would block the replacement:
 *
 * - A StatefulSet replaces an evicted pod only after its kubelet has confirmed the deletion. - A service may run only on its
 * assigned nodes, which can all be unreachable or full.
 *
 * Every director runs the controller, without a leader election: each write has a precondition, and is safe to repeat.
 */
import { z } from 'zod';
import { SERVICE_LABEL } from '../../domain/discovery/values.ts';
import { standbyNodesByLabels } from '../../domain/services/spec/placement.ts';
import {
  isAssignedNode,
  servicePlacementLabelKey,
  servicesFromPlacementLabels,
  TAKEOVER_PLACEMENT,
} from '../../domain/zone/spec/node-labels.ts';
import { ReconcileTrigger, runReconcileLoop } from '../discovery/reconcile-loop.ts';
import type { KubernetesApi } from '../host/kubernetes.ts';
import { ObjectCache } from '../host/object-cache.ts';
import { nodeSchema, podSchema, type FailoverNode, type FailoverPod } from './objects.ts';

/** Pods are polled, because they matter only while a node is unreachable or has taken over. */
const INTERVAL_MS = 3_000;

/** Runs until aborted. */
export async function runFailover(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  const trigger = new ReconcileTrigger();
  const nodes = new ObjectCache(api, { what: 'nodes', path: '/api/v1/nodes', schema: nodeSchema });
  nodes.onChange = trigger.fire;
  const failover = new Failover(api, signal);
  const loop = runReconcileLoop({ trigger, signal, everyMs: INTERVAL_MS, isPaced: true }, () =>
    failover.round(nodes.all()).then(() => undefined, failover.logFailure),
  );
  // The loop ends by throwing the reason of the abort.
  await Promise.allSettled([nodes.follow(signal), loop]);
}

const podListSchema = z.object({ items: z.array(podSchema) });
const versionedNodeSchema = z.object({
  metadata: z.object({ resourceVersion: z.string(), labels: z.record(z.string(), z.string()).default({}) }),
});

const takenOverBy = ({ labels }: FailoverNode): string[] =>
  servicesFromPlacementLabels(labels).filter((service) => !isAssignedNode(labels, service));

class Failover {
  readonly #api: KubernetesApi;
  readonly #signal: AbortSignal;
  #lastFailure = '';

  constructor(api: KubernetesApi, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  /** A failed request does not block the other requests, and the next round retries it. */
  readonly logFailure = (error: unknown): undefined => {
    if (String(error) !== this.#lastFailure && !this.#signal.aborted) console.error(String(error));
    this.#lastFailure = String(error);
  };

  async round(nodes: readonly FailoverNode[]): Promise<void> {
    const lost = nodes.filter(({ isUnreachable }) => isUnreachable);
    for (const node of lost) await this.#releaseEvictedPods(node);
    const pending = lost.length === 0 ? [] : await this.#podsOn('');
    const waiting = new Set(
      pending
        .filter(({ isMovable, isUnschedulable }) => isMovable && isUnschedulable)
        .map(({ service }) => service)
        .filter((service) => lost.some(({ labels }) => isAssignedNode(labels, service))),
    );
    for (const service of waiting) await this.#openStandbyNodes(service, nodes);
    for (const node of nodes) {
      // The takeover node stays open while the service has no assigned node.
      const spare = takenOverBy(node).filter(
        (service) => !waiting.has(service) && nodes.some(({ labels }) => isAssignedNode(labels, service)),
      );
      if (spare.length > 0) await this.#closeIfUnused(node, spare);
    }
  }

  async #releaseEvictedPods({ name }: FailoverNode): Promise<void> {
    for (const { path, uid, isMovable, awaitsKubelet } of await this.#podsOn(name)) {
      if (!isMovable || !awaitsKubelet) continue;
      await this.#api
        .delete(path, { gracePeriodSeconds: 0, preconditions: { uid } }, this.#signal)
        .then(
          () => console.error(`deleted ${path}, which was evicted from unreachable node ${name}`),
          this.logFailure,
        );
    }
  }

  /** Only standby nodes may request a service's secrets. The scheduler chooses among them. */
  async #openStandbyNodes(service: string, nodes: readonly FailoverNode[]): Promise<void> {
    for (const node of standbyNodesByLabels(service, nodes))
      if (!node.isUnreachable && !takenOverBy(node).includes(service))
        await this.#changeLabel(node, service, null, TAKEOVER_PLACEMENT).catch(this.logFailure);
  }

  /** The label stays while an instance runs there, because a kubelet that restarts checks its pods' affinity again. */
  async #closeIfUnused(node: FailoverNode, services: readonly string[]): Promise<void> {
    const running = new Set((await this.#podsOn(node.name)).map(({ service }) => service));
    for (const service of services.filter((one) => !running.has(one)))
      await this.#changeLabel(node, service, TAKEOVER_PLACEMENT, null).catch(this.logFailure);
  }

  /** Changes nothing if an operation has assigned the node to the service meanwhile. */
  async #changeLabel(
    { name }: FailoverNode,
    service: string,
    from: string | null,
    to: string | null,
  ): Promise<void> {
    const path = `/api/v1/nodes/${name}`;
    const key = servicePlacementLabelKey(service);
    const { resourceVersion, labels } = versionedNodeSchema.parse(
      await this.#api.get(path, this.#signal),
    ).metadata;
    if ((labels[key] ?? null) !== from) return;
    await this.#api.patch(path, { metadata: { resourceVersion, labels: { [key]: to } } }, this.#signal);
    console.error(
      `node ${name} ${to === null ? 'no longer takes' : 'may take'} over instances of ${service}`,
    );
  }

  /** @param node the empty name selects the pods that have no node yet */
  async #podsOn(node: string): Promise<FailoverPod[]> {
    const query = new URLSearchParams({
      labelSelector: SERVICE_LABEL,
      fieldSelector: `spec.nodeName=${node}`,
    });
    return podListSchema.parse(await this.#api.get(`/api/v1/pods?${query.toString()}`, this.#signal)).items;
  }
}
