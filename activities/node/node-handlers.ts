import { isDeepStrictEqual } from 'node:util';
import type { V1Node, V1Taint } from '@kubernetes/client-node';
import { WITHDRAWN_ANNOTATION } from '../../domain/discovery/values.ts';
import { NotYet } from '../../domain/errors.ts';
import type { PlanOf, RefOf } from '../../domain/resources/index.ts';
import { JOINING_TAINT } from '../../domain/resources/node-admission.ts';
import { CORDONED_BY } from '../../domain/resources/node-cordon.ts';
import { OUT_OF_SERVICE } from '../../domain/resources/node-out-of-service.ts';
import { carriesPods, NO_PODS } from '../../domain/zone/spec/node-labels.ts';
import { orNoObject } from '../cloud/kubernetes/errors.ts';
import { connectKubernetes, type KubernetesAccess } from '../cloud/kubernetes/client.ts';
import {
  foundNode,
  instanceOf,
  labelsOn,
  patchNode,
  readNode,
  readNodeOf,
  uidOf,
  unreadiness,
} from '../cloud/kubernetes/nodes.ts';
import { labelSuccessors, successorsOf, type Successors } from '../cloud/kubernetes/placements.ts';
import { nameOf, podsOn, withdrawPod } from '../cloud/kubernetes/pods.ts';
import { tellWorkers } from '../cloud/kubernetes/worker-ports.ts';
import type { ResourceHandler, HandlerSettings } from '../runtime/handler-types.ts';

type Plan = PlanOf<'node'>;

/** The kubelet makes it, so making it is waiting for it: for that of this very instance, by its provider id. */
export const nodeHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<Plan, RefOf<'node'>> => ({
  async describe(plan, { signal }) {
    const node = await readNode(access, plan.node, signal);
    return node ? [foundNode(node, plan)] : [];
  },

  async create(plan, { signal }) {
    const node = await readNode(access, plan.node, signal);
    if (node && instanceOf(node) === plan.instanceId) return { id: uidOf(node) };
    throw new NotYet(`waiting for node "${plan.node}" to register`, pollMs);
  },

  async remove(ref, plan, { signal }) {
    if (plan === undefined) return;
    const { core } = connectKubernetes(access, signal);
    await orNoObject(core.deleteNode({ name: plan.node, body: { preconditions: { uid: ref.id } } }));
  },

  leftovers: 'with its parent',
});

type PlanInNodeAdmission = PlanOf<'node-admission'>;

/**
 * Labels first, then the taint off, in one patch. A node is admitted when the taint is gone; only the node of this
 * very instance is: its provider id ends with the instance's id.
 */
export function nodeAdmissionHandler(
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanInNodeAdmission, RefOf<'node-admission'>> {
  return {
    async describe(plan, { signal }) {
      const node = await readNode(access, plan.node, signal);
      const found = node && foundNode(node, plan);
      if (!found || (found.owned && !isAdmitted(plan, node))) return [];
      return [found];
    },

    async create(plan, { signal }) {
      const node = await readNode(access, plan.node, signal);
      if (!node) throw new NotYet(`waiting for node "${plan.node}" to register`, pollMs);
      const because = unreadiness(node);
      if (because !== undefined)
        throw new NotYet(`waiting for node "${plan.node}" to be ready: ${because}`, pollMs);
      const own = carriesPods(plan.labels) ? [] : [{ key: NO_PODS, effect: 'NoSchedule' }];
      await patchNode(access, node, { labels: plan.labels, taints: [...othersOf(node), ...own] }, signal);
      return { id: uidOf(node) };
    },

    async complete(ref, _plan, { signal }) {
      await tellWorkers(connectKubernetes(access, signal));
      return ref;
    },

    /** Back to how it registered: it takes no new work. A node that is gone has nothing to take back. */
    async remove(_ref, plan, { signal }) {
      const node = plan && (await readNode(access, plan.node, signal));
      if (!plan || !node || instanceOf(node) !== plan.instanceId) return;
      const labels = Object.fromEntries(Object.keys(plan.labels).map((key) => [key, null]));
      const taints = [...othersOf(node), { key: JOINING_TAINT, effect: 'NoSchedule' }];
      await patchNode(access, node, { labels, taints }, signal);
    },

    leftovers: 'with its parent',
  };
}

const othersOf = (node: V1Node): V1Taint[] =>
  (node.spec?.taints ?? []).filter(({ key }) => key !== JOINING_TAINT && key !== NO_PODS);

const isAdmitted = (plan: PlanInNodeAdmission, node: V1Node): boolean =>
  !node.spec?.taints?.some(({ key }) => key === JOINING_TAINT) &&
  Object.entries(plan.labels).every(([key, value]) => node.metadata?.labels?.[key] === value);

type PlanInNodeCordon = PlanOf<'node-cordon'>;

/** Written instead of the operation alone where somebody had cordoned the node before: it stays cordoned after an undo. */
const BEFORE = ' (it was cordoned before)';

/** Who steps in for the node: `Successors` as JSON. */
const SUCCESSORS = 'zonewright.dev/successors';
const successorsIn = ({ metadata }: V1Node): Successors =>
  JSON.parse(metadata?.annotations?.[SUCCESSORS] ?? '{}') as Successors;

/** Who cordoned a node is written beside it in the same patch, so that only its own operation uncordons it.
 * Services that are placed on the node are given another, where its pods can go. */
export const nodeCordonHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanInNodeCordon, RefOf<'node-cordon'>> => ({
  async describe(plan, { owner, signal }) {
    const node = await readNodeOf(access, plan, signal);
    const by = node?.metadata?.annotations?.[CORDONED_BY];
    if (!node || by?.replace(BEFORE, '') !== owner.operation) return [];
    return [{ ref: { id: uidOf(node) }, owned: true, attempt: 0, mismatch: [] }];
  },

  async create(plan, { owner, signal }) {
    const node = await readNodeOf(access, plan, signal);
    if (!node) throw new NotYet(`waiting for node "${plan.node}" of instance "${plan.instanceId}"`, pollMs);
    // What an operation that was killed has left is no wish of a person.
    const left = node.metadata?.annotations?.[CORDONED_BY];
    const before = node.spec?.unschedulable === true && (left === undefined || left.endsWith(BEFORE));
    const annotations = {
      [CORDONED_BY]: `${owner.operation}${before ? BEFORE : ''}`,
      // Those of an operation that was killed step in still.
      [SUCCESSORS]:
        node.metadata?.annotations?.[SUCCESSORS] ??
        JSON.stringify(await successorsOf(connectKubernetes(access, signal), node)),
    };
    await patchNode(access, node, { annotations, unschedulable: true }, signal);
    return { id: uidOf(node) };
  },

  async complete(ref, plan, { signal }) {
    const node = await readNodeOf(access, plan, signal);
    if (node) await labelSuccessors(connectKubernetes(access, signal), node, successorsIn(node), true);
    return ref;
  },

  async remove(ref, plan, { signal }) {
    const node = plan && (await readNodeOf(access, plan, signal));
    if (!node || uidOf(node) !== ref.id) return;
    const before = node.metadata?.annotations?.[CORDONED_BY]?.endsWith(BEFORE) ?? false;
    await labelSuccessors(connectKubernetes(access, signal), node, successorsIn(node), false);
    await patchNode(
      access,
      node,
      {
        annotations: { [CORDONED_BY]: null, [SUCCESSORS]: null },
        ...(before ? {} : { unschedulable: null }),
      },
      signal,
    );
  },

  leftovers: 'with its parent',
});

/**
 * What a node is labelled with says whether it is done. It is one patch, which the API server refuses when somebody wrote
 * the node since it was read: labels that are no longer as they were found are neither written over nor taken back.
 */
export const nodeLabelsHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanOf<'node-labels'>, RefOf<'node-labels'>> => ({
  async describe(plan, { signal }) {
    const node = await readNodeOf(access, plan, signal);
    const now = node && labelsOn(node, Object.keys(plan.labels));
    if (!now || isDeepStrictEqual(now, plan.before)) return [];
    const owned = isDeepStrictEqual(now, plan.labels);
    const mismatch = owned ? [] : [`somebody else has labelled it: ${JSON.stringify(now)}`];
    return [{ ref: { id: uidOf(node) }, owned, attempt: 0, mismatch }];
  },

  async create(plan, { signal }) {
    const node = await readNodeOf(access, plan, signal);
    if (!node) throw new NotYet(`waiting for node "${plan.node}" of instance "${plan.instanceId}"`, pollMs);
    await patchNode(access, node, { labels: plan.labels }, signal);
    return { id: uidOf(node) };
  },

  async remove(_ref, plan, { signal }) {
    const node = plan && (await readNodeOf(access, plan, signal));
    if (!node || !isDeepStrictEqual(labelsOn(node, Object.keys(plan.labels)), plan.labels)) return;
    await patchNode(access, node, { labels: plan.before }, signal);
  },

  leftovers: 'with its parent',
});

type PlanInNodeOutOfService = PlanOf<'node-out-of-service'>;

/** Says that a machine is off: only then may numbered pods and their volumes be taken away from it. */
export const nodeOutOfServiceHandler = (
  access: KubernetesAccess,
  { pollMs }: Pick<HandlerSettings, 'pollMs'>,
): ResourceHandler<PlanInNodeOutOfService, RefOf<'node-out-of-service'>> => ({
  async describe(plan, { signal }) {
    const node = await readNodeOf(access, plan, signal);
    if (!node?.spec?.taints?.some(({ key }) => key === OUT_OF_SERVICE)) return [];
    return [{ ref: { id: uidOf(node) }, owned: true, attempt: 0, mismatch: [] }];
  },

  async create(plan, { signal }) {
    const node = await readNodeOf(access, plan, signal);
    if (!node) throw new NotYet(`waiting for node "${plan.node}" of instance "${plan.instanceId}"`, pollMs);
    const taint = { key: OUT_OF_SERVICE, value: 'nodeshutdown', effect: 'NoExecute' };
    await patchNode(access, node, { taints: [...(node.spec?.taints ?? []), taint] }, signal);
    return { id: uidOf(node) };
  },

  async remove(ref, plan, { signal }) {
    const node = plan && (await readNodeOf(access, plan, signal));
    if (!node || uidOf(node) !== ref.id) return;
    const taints = (node.spec?.taints ?? []).filter(({ key }) => key !== OUT_OF_SERVICE);
    await patchNode(access, node, { taints }, signal);
  },

  leftovers: 'with its parent',
});

type PlanInNodeWithdrawal = PlanOf<'node-withdrawal'>;

/**
 * Instances of a node that are announced no more. The drain withdraws each when its turn comes, under the operation's
 * name; what it withdrew and has not evicted is announced again here.
 */
export const nodeWithdrawalHandler = (
  access: KubernetesAccess,
): ResourceHandler<PlanInNodeWithdrawal, RefOf<'node-withdrawal'>> => {
  const withdrawnBy = async (node: string, operation: string, signal: AbortSignal) =>
    (await podsOn(connectKubernetes(access, signal), node)).filter(
      ({ metadata }) => metadata?.annotations?.[WITHDRAWN_ANNOTATION] === operation,
    );
  return {
    async describe(plan, { owner, signal }) {
      const mine = await withdrawnBy(plan.node, owner.operation, signal);
      return mine.length > 0
        ? [{ ref: { id: plan.node, by: owner.operation }, owned: true, attempt: 0, mismatch: [] }]
        : [];
    },

    create: async (plan, { owner }) => ({ id: plan.node, by: owner.operation }),

    async remove(ref, _plan, { signal }) {
      const cluster = connectKubernetes(access, signal);
      const mine = await withdrawnBy(ref.id, ref.by, signal);
      await Promise.all(mine.map((pod) => withdrawPod(cluster, nameOf(pod), null)));
    },

    leftovers: 'with its parent',
  };
};
