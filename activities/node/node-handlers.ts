import { isDeepStrictEqual } from 'node:util';
import type { V1Node, V1Taint } from '@kubernetes/client-node';
import { DEREGISTERED_ANNOTATION } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import { ALREADY_CORDONED, CORDONED_BY_ANNOTATION, isSpotDrain } from '../../domain/resources/node-cordon.ts';
import { OUT_OF_SERVICE_TAINT } from '../../domain/resources/node-out-of-service.ts';
import { nodeAcceptsPods, NO_PODS_LABEL } from '../../domain/zone/spec/node-labels.ts';
import { undefinedIf404 } from '../cloud/kubernetes/errors.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  describeExistingNode,
  instanceIdOfNode,
  nodeLabelValues,
  patchNode,
  readNode,
  readNodeOfInstance,
  nodeUid,
  nodeNotReadyReason,
} from '../cloud/kubernetes/nodes.ts';
import { labelReplacementNodes } from '../cloud/kubernetes/placements.ts';
import { podNameOf, listPodsOnNode, setPodDeregistered } from '../cloud/kubernetes/pods.ts';
import { toleratePoolForGroups } from '../cloud/kubernetes/tolerations.ts';
import { syncHostPortIngressIps } from '../cloud/kubernetes/worker-ports.ts';
import type { ResourceHandler, HandlerSettings } from '../runtime/handler-types.ts';
import { chooseReplacementNodes, SUCCESSORS, successorsIn } from './successors.ts';
import { releaseCordon } from './cordons.ts';

type Plan = PlanOf<'node'>;

/** Handler for a Node object. The kubelet creates it, so `create` waits for a node with the right provider id. */
export const nodeHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<Plan, RefOf<'node'>> => ({
  async describe(plan, { signal }) {
    const node = await readNode(access, plan.node, signal);
    return node ? [describeExistingNode(node, plan)] : [];
  },

  async create(plan, { signal }) {
    const node = await readNode(access, plan.node, signal);
    if (node && instanceIdOfNode(node) === plan.instanceId) return { id: nodeUid(node) };
    throw new NotYet(`waiting for node "${plan.node}" to register`, pollMs);
  },

  async remove(ref, plan, { signal }) {
    if (plan === undefined) return;
    const { core } = connectKubernetes(access, signal);
    await undefinedIf404(core.deleteNode({ name: plan.node, body: { preconditions: { uid: ref.id } } }));
  },

  leftovers: 'with its parent',
});

type AdmissionPlan = PlanOf<'node-admission'>;

/**
 * Handler that admits a node: one patch adds its labels and removes the joining taint.
 * It only applies to the node whose provider id ends with the planned instance id.
 */
export function nodeAdmissionHandler(
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<AdmissionPlan, RefOf<'node-admission'>> {
  return {
    async describe(plan, { signal }) {
      const node = await readNode(access, plan.node, signal);
      const found = node && describeExistingNode(node, plan);
      if (!found || (found.owned && !isAdmitted(plan, node))) return [];
      return [found];
    },

    async create(plan, { signal }) {
      const node = await readNode(access, plan.node, signal);
      if (!node) throw new NotYet(`waiting for node "${plan.node}" to register`, pollMs);
      const because = nodeNotReadyReason(node);
      if (because !== undefined)
        throw new NotYet(`waiting for node "${plan.node}" to be ready: ${because}`, pollMs);
      const own = nodeAcceptsPods(plan.labels) ? [] : [{ key: NO_PODS_LABEL, effect: 'NoSchedule' }];
      await patchNode(access, node, { labels: plan.labels, taints: [...otherTaints(node), ...own] }, signal);
      return { id: nodeUid(node) };
    },

    async complete(ref, plan, context) {
      const { signal } = context;
      const node = await readNode(access, plan.node, signal);
      if (node) await toleratePoolForGroups(connectKubernetes(access, signal), node);
      // A backup from the middle of a drain brings back a cordon whose operation has ended.
      if (node?.metadata?.annotations?.[CORDONED_BY_ANNOTATION])
        await nodeCordonHandler(access, { pollMs }).remove(ref, plan, context);
      await syncHostPortIngressIps(connectKubernetes(access, signal));
      return ref;
    },

    /** Removes the labels and restores the joining taint. Does nothing if the node is gone. */
    async remove(_ref, plan, { signal }) {
      const node = plan && (await readNode(access, plan.node, signal));
      if (!plan || !node || instanceIdOfNode(node) !== plan.instanceId) return;
      const labels = Object.fromEntries(Object.keys(plan.labels).map((key) => [key, null]));
      const taints = [...otherTaints(node), { key: JOINING_TAINT, effect: 'NoSchedule' }];
      await patchNode(access, node, { labels, taints }, signal);
    },

    leftovers: 'with its parent',
  };
}

const otherTaints = (node: V1Node): V1Taint[] =>
  (node.spec?.taints ?? []).filter(({ key }) => key !== JOINING_TAINT && key !== NO_PODS_LABEL);

const isAdmitted = (plan: AdmissionPlan, node: V1Node): boolean =>
  !node.spec?.taints?.some(({ key }) => key === JOINING_TAINT) &&
  Object.entries(plan.labels).every(([key, value]) => node.metadata?.labels?.[key] === value);

type CordonPlan = PlanOf<'node-cordon'>;

/**
 * Handler that cordons a node. The same patch records the operation, so only that operation uncordons it.
 * Services placed on the node are assigned a successor node for their pods to move to.
 */
export const nodeCordonHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<CordonPlan, RefOf<'node-cordon'>> => ({
  async describe(plan, { owner, signal }) {
    const node = await readNodeOfInstance(access, plan, signal);
    const by = node?.metadata?.annotations?.[CORDONED_BY_ANNOTATION];
    if (!node || by?.replace(ALREADY_CORDONED, '') !== owner.operation) return [];
    return [{ ref: { id: nodeUid(node) }, owned: true, attempt: 0, mismatch: [] }];
  },

  async create(plan, { owner, signal }) {
    const node = await readNodeOfInstance(access, plan, signal);
    if (!node) throw new NotYet(`waiting for node "${plan.node}" of instance "${plan.instanceId}"`, pollMs);
    // A cordon left behind by a terminated operation does not count as a user's cordon.
    const left = node.metadata?.annotations?.[CORDONED_BY_ANNOTATION];
    const before =
      node.spec?.unschedulable === true && (left === undefined || left.endsWith(ALREADY_CORDONED));
    const annotations = {
      [CORDONED_BY_ANNOTATION]: `${owner.operation}${before ? ALREADY_CORDONED : ''}`,
      // Keep the successors that a terminated operation chose.
      [SUCCESSORS]:
        node.metadata?.annotations?.[SUCCESSORS] ??
        JSON.stringify(
          await chooseReplacementNodes(connectKubernetes(access, signal), node, isSpotDrain(owner.operation)),
        ),
    };
    await patchNode(access, node, { annotations, unschedulable: true }, signal);
    return { id: nodeUid(node) };
  },

  async complete(ref, plan, { signal }) {
    const node = await readNodeOfInstance(access, plan, signal);
    if (node) await labelReplacementNodes(connectKubernetes(access, signal), node, successorsIn(node), true);
    const ids = Object.entries(successorsIn(node ?? {})).map(
      ([service, name]) => [service, name.split('.')[0] ?? ''] as const,
    );
    return ids.length === 0 ? ref : { ...ref, successors: Object.fromEntries(ids) };
  },

  async remove(ref, plan, { signal }) {
    const node = plan && (await readNodeOfInstance(access, plan, signal));
    if (!node || nodeUid(node) !== ref.id) return;
    const before = node.metadata?.annotations?.[CORDONED_BY_ANNOTATION]?.endsWith(ALREADY_CORDONED) ?? false;
    await labelReplacementNodes(connectKubernetes(access, signal), node, successorsIn(node), false);
    await releaseCordon(
      access,
      node,
      { annotations: [CORDONED_BY_ANNOTATION, SUCCESSORS], uncordons: !before },
      signal,
    );
  },

  leftovers: 'with its parent',
});

/**
 * Handler that sets node labels. The patch is conditional on the resource version, so labels that were changed
 * outside the operation are neither overwritten nor reverted.
 */
export const nodeLabelsHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanOf<'node-labels'>, RefOf<'node-labels'>> => ({
  async describe(plan, { signal }) {
    const node = await readNodeOfInstance(access, plan, signal);
    const now = node && nodeLabelValues(node, Object.keys(plan.labels));
    if (!now || isDeepStrictEqual(now, plan.before)) return [];
    const owned = isDeepStrictEqual(now, plan.labels);
    const mismatch = owned ? [] : [`its labels were changed outside this operation: ${JSON.stringify(now)}`];
    return [{ ref: { id: nodeUid(node) }, owned, attempt: 0, mismatch }];
  },

  async create(plan, { signal }) {
    const node = await readNodeOfInstance(access, plan, signal);
    if (!node) throw new NotYet(`waiting for node "${plan.node}" of instance "${plan.instanceId}"`, pollMs);
    await patchNode(access, node, { labels: plan.labels }, signal);
    return { id: nodeUid(node) };
  },

  async remove(_ref, plan, { signal }) {
    const node = plan && (await readNodeOfInstance(access, plan, signal));
    if (!node || !isDeepStrictEqual(nodeLabelValues(node, Object.keys(plan.labels)), plan.labels)) return;
    await patchNode(access, node, { labels: plan.before }, signal);
  },

  leftovers: 'with its parent',
});

type OutOfServicePlan = PlanOf<'node-out-of-service'>;

/**
 * Handler for the out-of-service taint, which tells Kubernetes that the machine is off.
 * Only then can StatefulSet pods and their volumes move to another node.
 */
export const nodeOutOfServiceHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<OutOfServicePlan, RefOf<'node-out-of-service'>> => ({
  async describe(plan, { signal }) {
    const node = await readNodeOfInstance(access, plan, signal);
    if (!node?.spec?.taints?.some(({ key }) => key === OUT_OF_SERVICE_TAINT)) return [];
    return [{ ref: { id: nodeUid(node) }, owned: true, attempt: 0, mismatch: [] }];
  },

  async create(plan, { signal }) {
    const node = await readNodeOfInstance(access, plan, signal);
    if (!node) throw new NotYet(`waiting for node "${plan.node}" of instance "${plan.instanceId}"`, pollMs);
    const taint = { key: OUT_OF_SERVICE_TAINT, value: 'nodeshutdown', effect: 'NoExecute' };
    await patchNode(access, node, { taints: [...(node.spec?.taints ?? []), taint] }, signal);
    return { id: nodeUid(node) };
  },

  async remove(ref, plan, { signal }) {
    const node = plan && (await readNodeOfInstance(access, plan, signal));
    if (!node || nodeUid(node) !== ref.id) return;
    const taints = (node.spec?.taints ?? []).filter(({ key }) => key !== OUT_OF_SERVICE_TAINT);
    await patchNode(access, node, { taints }, signal);
  },

  leftovers: 'with its parent',
});

type DeregistrationPlan = PlanOf<'node-withdrawal'>;

/**
 * Handler that undoes the deregistration of service instances during a drain. `node.drain` annotates each deregistered
 * pod with the operation id; `remove` registers the annotated pods again, unless they have been evicted.
 */
export const nodeDeregistrationHandler = (
  access: KubernetesAccess,
): ResourceHandler<DeregistrationPlan, RefOf<'node-withdrawal'>> => {
  const deregisteredBy = async (node: string, operation: string, signal: AbortSignal) =>
    (await listPodsOnNode(connectKubernetes(access, signal), node)).filter(
      ({ metadata }) => metadata?.annotations?.[DEREGISTERED_ANNOTATION] === operation,
    );
  return {
    async describe(plan, { owner, signal }) {
      const mine = await deregisteredBy(plan.node, owner.operation, signal);
      return mine.length > 0
        ? [{ ref: { id: plan.node, by: owner.operation }, owned: true, attempt: 0, mismatch: [] }]
        : [];
    },

    create: async (plan, { owner }) => ({ id: plan.node, by: owner.operation }),

    async remove(ref, _plan, { signal }) {
      const cluster = connectKubernetes(access, signal);
      const mine = await deregisteredBy(ref.id, ref.by, signal);
      await Promise.all(mine.map((pod) => setPodDeregistered(cluster, podNameOf(pod), null)));
    },

    leftovers: 'with its parent',
  };
};
